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
    ['restores it without a tick that may have run', {}, viewOf(LOST), called, setsNext(T + HOUR)],
    ['skips a tick that has passed for Redis', {}, viewOf(LOST, T - SECOND, -MINUTE), {}, setsNext(T + HOUR)],
    ['restores a tick that it has missed', {}, { ...viewOf(LOST), ...withoutRedis }, called, setsNext(T)],
    ['does not if it has run it anyway', ANYWAY, { ...viewOf(LOST), ...withoutRedis }, called, setsNext(T + HOUR)],
    ['does not once the miss is recorded', {}, { ...viewOf(LOST), ...withoutRedis }, {}, setsNext(T + HOUR)],
    ['replaces the old tick again', {}, viewOf(FOREIGN, T - HOUR), { replacedFireTime: FOREIGN.next }, setsNext(T)],
    [
      'checks again at that tick',
      {},
      viewOf(UNMET, T - HOUR),
      { replacedFireTime: FOREIGN.next },
      { wait: FOREIGN.next + SECOND },
    ],
    ['replaces a later next fire time', {}, viewOf(LATER, T - MINUTE), {}, setsNext(T)],
    ['waits while others may run the tick of its call', {}, viewOf(UNMET, T + SECOND), called, { wait: final }],
    ['waits for catchUp too', CATCH_UP, viewOf(UNMET, final), called, { wait: T + CATCH_UP.catchUp + SECOND }],
    ['waits by the slower clock', {}, viewOf(UNMET, final, 9 * SECOND), called, { wait: final + 9 * SECOND }],
    ['then reports that tick', {}, viewOf(UNMET, final), called, misses(T)],
    ['does not report it twice', {}, { ...viewOf(UNMET, final), ...withoutRedis }, called, recordsMiss],
    ['waits for the tick of another schedule', {}, viewOf(FOREIGN, FOREIGN.next), {}, { wait: FOREIGN.next + SECOND }],
    ['then sets the next fire time to its own tick', {}, passed, {}, setsNext(T)],
    [
      'does so in time with a slow clock',
      {},
      viewOf(FOREIGN, FOREIGN.next - 9 * SECOND, -10 * SECOND),
      {},
      setsNext(T),
    ],
    ['says so if the tick was before its startup', {}, passed, justStarted, drops],
    ['leaves that tick alone during catchUpDelay', {}, passed, { ...justStarted, catchesUpAt: T }, { wait: T }],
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
    ['does so after a removal too', {}, viewOf(tombstoneOf(UNMET)), {}, setsNext(T - MINUTE + HOUR)],
    ['restores a tick that it has missed', {}, { ...viewOf(LOST), ...withoutRedis }, called, setsNext(T)],
    ['corrects the next fire time of a longer period', {}, viewOf(LATER, T - MINUTE), {}, setsNext(T)],
    ['does so after its own period too', {}, viewOf(LATER, T + MINUTE), {}, setsNext(T + MINUTE + HOUR)],
    ['corrects the next fire time of a shorter period', CATCH_UP, viewOf(FOREIGN, T - MINUTE), {}, setsNext(T)],
    ['gives a late tick a second period', {}, late, {}, setsNext(T + HOUR)],
    ['does so by the clock of Redis', {}, viewOf(UNMET, T + MINUTE + SECOND, MINUTE), {}, setsNext(T + HOUR)],
    ['does so for the first tick', {}, viewOf({ version: 1, next: T }, T + SECOND), {}, setsNext(T + HOUR)],
    ['does so after a missed tick', {}, viewOf(missed, T + HOUR + SECOND), {}, setsNext(T + 2 * HOUR)],
    ['gives no third period', {}, viewOf(postponed, T + HOUR + 2 * SECOND), {}, misses(T + HOUR)],
    ['gives none if its own call has failed', {}, { ...late, ...withoutRedis }, {}, recordsMiss],
    ['rolls back the second period if its call fails then', {}, afterOutage(postponed), called, setsNext(T)],
    ['does not if another replica has run the tick', {}, afterOutage(afterRun(T, 'succeeded')), called, waitsAPeriod],
    ['does not once the miss is recorded', {}, afterOutage(missed), called, waitsAPeriod],
    [
      'sets no next fire time within a period of a late call',
      {},
      afterOutage(missedLate),
      called,
      { wait: T + MINUTE + SECOND },
    ],
    ['does not report a failed call twice if it was early', {}, calledEarly, {}, recordsMiss],
    ['does not miss it if it has run anyway', ANYWAY, calledEarly, {}, setsNext(T - 5 + HOUR)],
    ['writes nothing until then', ANYWAY, { ...calledEarly, redisNow: T - 1 }, {}, { wait: T + SECOND }],
    ['does not miss a postponed tick either', ANYWAY, calledLate, {}, setsNext(T + MINUTE + HOUR)],
    ['leaves a tick from before its startup to the others', {}, late, justStarted, { wait: T + 2 * SECOND }],
    ['reports that tick if there are none', {}, viewOf(UNMET, T + MINUTE), justStarted, misses(T)],
    ['catches up on a tick with catchUp', CATCH_UP, late, {}, { call: T }],
    ['does so after catchUpDelay', CATCH_UP, late, { catchesUpAt: T + MINUTE }, { wait: T + MINUTE }],
    ['does so only once', CATCH_UP, late, { lastCatchUpAt: T + SECOND }, setsNext(T + HOUR)],
    ['does not with an infinite catchUpDelay', CATCH_UP, late, { catchesUpAt: Infinity }, setsNext(T + HOUR)],
  ])('%s', (_, job, view, state, step) => {
    expect(stepOf(TIMER, job, view, state)).toEqual(step);
  });
});
