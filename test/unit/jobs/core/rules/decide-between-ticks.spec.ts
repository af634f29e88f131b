import { describe, expect, it } from '@jest/globals';
import { decideBetweenTicks, type WatchState } from '../../../../../lib/jobs/core/rules/decide-between-ticks.js';
import type { Job, KnownSchedule } from '../../../../../lib/jobs/core/rules/job.js';
import { tombstoneOf, type JobRecord } from '../../../../../lib/jobs/core/rules/record-format.js';
import type { RecordView } from '../../../../../lib/jobs/core/rules/record-view.js';
import { afterRun, CATCH_UP, HOUR, HOURLY, jobWith, MINUTE, T, TIMER, UNMET, viewOf } from '../sample-records.js';

const SECOND = 1_000;

/** A replica with a more frequent schedule has set the next fire time to ten minutes before `T`. */
const FOREIGN = { ...UNMET, next: T - 10 * MINUTE };

/** A replica with a less frequent schedule has set the next fire time. */
const LATER = { ...UNMET, next: T + 9 * HOUR };

const LOST = { version: 0 };
const ANYWAY = { runsWithoutRedis: true };

type Row = [string, Partial<Job>, RecordView, Partial<WatchState>, step: unknown];

/** By default, the replica has been up for a day. */
function stepOf(schedule: KnownSchedule, job: Partial<Job>, view: RecordView, state: Partial<WatchState>): unknown {
  const now = view.redisNow + view.clockSkewMs;
  const usual = {
    schedule,
    now,
    startedAt: T - 24 * HOUR,
    catchesUpAt: 0,
    firedAt: T - MINUTE,
    lastCatchUpAt: -Infinity,
    openTick: undefined,
    replacedFireTime: undefined,
  };

  const step = decideBetweenTicks(jobWith(job), view, { ...usual, ...state });
  if (step.kind === 'call') return { call: step.tick.due };
  if (step.kind === 'wait') return { wait: step.until };

  const { record, reports } = step.recordUpdate;
  return {
    next: record.next,
    reports,
    missed: record.watermark === view.record.watermark ? undefined : record.watermark,
  };
}

const setsNext = (next: number) => ({ next, reports: [] });
const misses = (due: number) => ({ next: due + HOUR, reports: [{ kind: 'down', due }], missed: due });
const recordsMiss = { ...misses(T), reports: [] };
const called = { openTick: T };
const withoutRedis = { reportedHere: { from: T, to: T } };

describe('a replica with a calendar', () => {
  const passed = viewOf(FOREIGN, FOREIGN.next + SECOND);
  const justStarted = { startedAt: FOREIGN.next + 1 };
  const final = T + MINUTE + SECOND;
  const drops = { next: T, reports: [{ kind: 'dropped', due: FOREIGN.next }] };

  it.each<Row>([
    ['checks again after the next fire time', {}, viewOf(UNMET, T - HOUR), {}, { wait: T + SECOND }],
    ['leaves its own tick overdue', {}, viewOf(UNMET, T + MINUTE), {}, { wait: Infinity }],
    ['brings back a record that was lost', {}, viewOf(LOST), {}, setsNext(T + HOUR)],
    ['restores a lost record without a tick that may have run', {}, viewOf(LOST), called, setsNext(T + HOUR)],
    ['skips a tick that has passed for Redis', {}, viewOf(LOST, T - SECOND, -MINUTE), {}, setsNext(T + HOUR)],
    ['restores a tick that it has missed', {}, { ...viewOf(LOST), ...withoutRedis }, called, setsNext(T)],
    ['restores no tick that ran anyway', ANYWAY, { ...viewOf(LOST), ...withoutRedis }, called, setsNext(T + HOUR)],
    ['restores no recorded miss', {}, { ...viewOf(LOST), ...withoutRedis }, {}, setsNext(T + HOUR)],
    ['replaces the old tick again', {}, viewOf(FOREIGN, T - HOUR), { replacedFireTime: FOREIGN.next }, setsNext(T)],
    [
      'checks again at the tick that it has replaced',
      {},
      viewOf(UNMET, T - HOUR),
      { replacedFireTime: FOREIGN.next },
      { wait: FOREIGN.next + SECOND },
    ],
    ['replaces a later next fire time', {}, viewOf(LATER, T - MINUTE), {}, setsNext(T)],
    ['waits while others may run the tick of its call', {}, viewOf(UNMET, T + SECOND), called, { wait: final }],
    ['waits for catchUp too', CATCH_UP, viewOf(UNMET, final), called, { wait: T + CATCH_UP.catchUp + SECOND }],
    ['waits by the slower clock', {}, viewOf(UNMET, final, 9 * SECOND), called, { wait: final + 9 * SECOND }],
    ['reports the tick of its call once no replica may run it', {}, viewOf(UNMET, final), called, misses(T)],
    ['does not report a missed tick twice', {}, { ...viewOf(UNMET, final), ...withoutRedis }, called, recordsMiss],
    ['waits for the tick of another schedule', {}, viewOf(FOREIGN, FOREIGN.next), {}, { wait: FOREIGN.next + SECOND }],
    ['sets its own tick once the tick of another schedule has passed', {}, passed, {}, setsNext(T)],
    [
      'sets its own tick in time, even with a slow clock',
      {},
      viewOf(FOREIGN, FOREIGN.next - 9 * SECOND, -10 * SECOND),
      {},
      setsNext(T),
    ],
    ['reports dropping a foreign tick from before its startup', {}, passed, justStarted, drops],
    ['keeps a foreign tick during catchUpDelay', {}, passed, { ...justStarted, catchesUpAt: T }, { wait: T }],
    ['does not wait for an infinite catchUpDelay', {}, passed, { ...justStarted, catchesUpAt: Infinity }, drops],
  ])('%s', (_, job, view, state, step) => {
    expect(stepOf(HOURLY, job, view, state)).toEqual(step);
  });
});

describe('a replica with an interval', () => {
  const late = viewOf(UNMET, T + SECOND);
  const postponed: JobRecord = { ...UNMET, next: T + HOUR };
  const missed: JobRecord = { ...postponed, watermark: T, progress: undefined };
  const justStarted = { startedAt: T + 1 };
  const calledLate = { ...viewOf(postponed, T + HOUR + SECOND), reportedHere: { from: T + MINUTE, to: T + MINUTE } };
  const calledEarly = { ...late, reportedHere: { from: T - 5, to: T - 5 } };
  const afterOutage = (record: JobRecord): RecordView => ({ ...viewOf(record, T + 5 * SECOND), ...withoutRedis });
  const missedLate = { ...missed, watermark: T - HOUR, begun: [], calledAt: T - HOUR + MINUTE, next: T + MINUTE };
  const waitsAPeriod = { wait: T + HOUR + SECOND };

  it.each<Row>([
    ['checks again after the next fire time', {}, viewOf(UNMET, T - MINUTE), {}, { wait: T + SECOND }],
    ['brings back a record that was lost', {}, viewOf(LOST), {}, setsNext(T - MINUTE + HOUR)],
    ['brings back a record that was removed', {}, viewOf(tombstoneOf(UNMET)), {}, setsNext(T - MINUTE + HOUR)],
    ['restores a tick that it has missed', {}, { ...viewOf(LOST), ...withoutRedis }, called, setsNext(T)],
    ['corrects the next fire time of a longer period', {}, viewOf(LATER, T - MINUTE), {}, setsNext(T)],
    ['corrects a longer period after its own one', {}, viewOf(LATER, T + MINUTE), {}, setsNext(T + MINUTE + HOUR)],
    ['corrects the next fire time of a shorter period', CATCH_UP, viewOf(FOREIGN, T - MINUTE), {}, setsNext(T)],
    ['gives a late tick a second period', {}, late, {}, setsNext(T + HOUR)],
    ['times that period by the Redis clock', {}, viewOf(UNMET, T + MINUTE + SECOND, MINUTE), {}, setsNext(T + HOUR)],
    ['gives the first tick a second period', {}, viewOf({ version: 1, next: T }, T + SECOND), {}, setsNext(T + HOUR)],
    ['gives a second period after a missed tick', {}, viewOf(missed, T + HOUR + SECOND), {}, setsNext(T + 2 * HOUR)],
    ['gives no third period', {}, viewOf(postponed, T + HOUR + 2 * SECOND), {}, misses(T + HOUR)],
    ['gives no second period if its own call has failed', {}, { ...late, ...withoutRedis }, {}, recordsMiss],
    ['rolls back the second period if its call fails then', {}, afterOutage(postponed), called, setsNext(T)],
    ['keeps that period if the tick ran elsewhere', {}, afterOutage(afterRun(T, 'succeeded')), called, waitsAPeriod],
    ['does not roll back once the miss is recorded', {}, afterOutage(missed), called, waitsAPeriod],
    [
      'sets no next fire time within a period of a late call',
      {},
      afterOutage(missedLate),
      called,
      { wait: T + MINUTE + SECOND },
    ],
    ['does not report a failed call twice if it was early', {}, calledEarly, {}, recordsMiss],
    ['records no miss for a tick that ran without Redis', ANYWAY, calledEarly, {}, setsNext(T - 5 + HOUR)],
    ['writes nothing before such a tick is due', ANYWAY, { ...calledEarly, redisNow: T - 1 }, {}, { wait: T + SECOND }],
    ['records no miss for a postponed tick that ran', ANYWAY, calledLate, {}, setsNext(T + MINUTE + HOUR)],
    ['leaves a tick from before its startup to the others', {}, late, justStarted, { wait: T + 2 * SECOND }],
    ['reports such a tick if no other replica runs it', {}, viewOf(UNMET, T + MINUTE), justStarted, misses(T)],
    ['catches up on a tick with catchUp', CATCH_UP, late, {}, { call: T }],
    ['catches up only after catchUpDelay', CATCH_UP, late, { catchesUpAt: T + MINUTE }, { wait: T + MINUTE }],
    ['catches up on a tick only once', CATCH_UP, late, { lastCatchUpAt: T + SECOND }, setsNext(T + HOUR)],
    ['never catches up with an infinite catchUpDelay', CATCH_UP, late, { catchesUpAt: Infinity }, setsNext(T + HOUR)],
  ])('%s', (_, job, view, state, step) => {
    expect(stepOf(TIMER, job, view, state)).toEqual(step);
  });
});
