import { describe, expect, it } from '@jest/globals';
import { decideBetweenTicks, type WatchState } from '../../../../../lib/jobs/core/rules/decide-between-ticks.js';
import type { Job, KnownSchedule } from '../../../../../lib/jobs/core/rules/job.js';
import { tombstoneOf, type JobRecord } from '../../../../../lib/jobs/core/rules/record-format.js';
import type { RecordView } from '../../../../../lib/jobs/core/rules/record-rules.js';
import { afterRun, CATCH_UP, HOUR, HOURLY, jobWith, MINUTE, T, TIMER, viewOf } from '../sample-records.js';

const SECOND = 1_000;

/** The tick `T` is planned. */
const UNMET = afterRun(T - HOUR, 'succeeded');

/** A replica with a more frequent schedule has planned a tick ten minutes before `T`. */
const FOREIGN = { ...UNMET, next: T - 10 * MINUTE };

/** A replica with a less frequent schedule has planned the next tick. */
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

const plans = (next: number) => ({ next, reports: [] });
const misses = (due: number) => ({ next: due + HOUR, reports: [{ kind: 'down', due }], missed: due });
const entersMiss = { ...misses(T), reports: [] };
const called = { openTick: T };
const withoutRedis = { reportedHere: { from: T, to: T } };

describe('a replica with a calendar', () => {
  const passed = viewOf(FOREIGN, FOREIGN.next + SECOND);
  const justStarted = { startedAt: FOREIGN.next + 1 };
  const final = T + MINUTE + SECOND;
  const drops = { next: T, reports: [{ kind: 'dropped', due: FOREIGN.next }] };

  it.each<Row>([
    ['looks again after the planned tick', {}, viewOf(UNMET, T - HOUR), {}, { wait: T + SECOND }],
    ['leaves its own tick overdue', {}, viewOf(UNMET, T + MINUTE), {}, { wait: Infinity }],
    ['brings back a record that was lost', {}, viewOf(LOST), {}, plans(T + HOUR)],
    ['plans no tick there that may have run', {}, viewOf(LOST), called, plans(T + HOUR)],
    ['plans none that has passed for Redis', {}, viewOf(LOST, T - SECOND, -MINUTE), {}, plans(T + HOUR)],
    ['plans the tick that it has missed', {}, { ...viewOf(LOST), ...withoutRedis }, called, plans(T)],
    ['does not if it has run it anyway', ANYWAY, { ...viewOf(LOST), ...withoutRedis }, called, plans(T + HOUR)],
    ['does not once that was entered', {}, { ...viewOf(LOST), ...withoutRedis }, {}, plans(T + HOUR)],
    ['replaces the old tick again', {}, viewOf(FOREIGN, T - HOUR), { replacedFireTime: FOREIGN.next }, plans(T)],
    [
      'looks again at that tick',
      {},
      viewOf(UNMET, T - HOUR),
      { replacedFireTime: FOREIGN.next },
      { wait: FOREIGN.next + SECOND },
    ],
    ['replaces a later plan', {}, viewOf(LATER, T - MINUTE), {}, plans(T)],
    ['waits while others may run the tick of its call', {}, viewOf(UNMET, T + SECOND), called, { wait: final }],
    ['waits for catchUp too', CATCH_UP, viewOf(UNMET, final), called, { wait: T + CATCH_UP.catchUp + SECOND }],
    ['waits by the slower clock', {}, viewOf(UNMET, final, 9 * SECOND), called, { wait: final + 9 * SECOND }],
    ['then reports that tick', {}, viewOf(UNMET, final), called, misses(T)],
    ['does not report it twice', {}, { ...viewOf(UNMET, final), ...withoutRedis }, called, entersMiss],
    ['waits for the tick of another schedule', {}, viewOf(FOREIGN, FOREIGN.next), {}, { wait: FOREIGN.next + SECOND }],
    ['plans its own tick after that', {}, passed, {}, plans(T)],
    ['does so in time with a slow clock', {}, viewOf(FOREIGN, FOREIGN.next - 9 * SECOND, -10 * SECOND), {}, plans(T)],
    ['says so if the tick was before its start', {}, passed, justStarted, drops],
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
    ['looks again after the planned tick', {}, viewOf(UNMET, T - MINUTE), {}, { wait: T + SECOND }],
    ['brings back a record that was lost', {}, viewOf(LOST), {}, plans(T - MINUTE + HOUR)],
    ['does so after a removal too', {}, viewOf(tombstoneOf(UNMET)), {}, plans(T - MINUTE + HOUR)],
    ['plans the tick there that it has missed', {}, { ...viewOf(LOST), ...withoutRedis }, called, plans(T)],
    ['corrects the plan of a longer period', {}, viewOf(LATER, T - MINUTE), {}, plans(T)],
    ['does so after its own period too', {}, viewOf(LATER, T + MINUTE), {}, plans(T + MINUTE + HOUR)],
    ['corrects the plan of a shorter period', CATCH_UP, viewOf(FOREIGN, T - MINUTE), {}, plans(T)],
    ['gives a late tick a second period', {}, late, {}, plans(T + HOUR)],
    ['does so by the clock of Redis', {}, viewOf(UNMET, T + MINUTE + SECOND, MINUTE), {}, plans(T + HOUR)],
    ['does so for the first tick', {}, viewOf({ version: 1, next: T }, T + SECOND), {}, plans(T + HOUR)],
    ['does so after a missed tick', {}, viewOf(missed, T + HOUR + SECOND), {}, plans(T + 2 * HOUR)],
    ['gives no third period', {}, viewOf(postponed, T + HOUR + 2 * SECOND), {}, misses(T + HOUR)],
    ['gives none if its own call has failed', {}, { ...late, ...withoutRedis }, {}, entersMiss],
    ['takes the second period back if its call fails then', {}, afterOutage(postponed), called, plans(T)],
    ['does not if another replica has run the tick', {}, afterOutage(afterRun(T, 'succeeded')), called, waitsAPeriod],
    ['does not once the miss is entered', {}, afterOutage(missed), called, waitsAPeriod],
    [
      'plans no tick within a period of a late call',
      {},
      afterOutage(missedLate),
      called,
      { wait: T + MINUTE + SECOND },
    ],
    ['does not report a failed call twice if it was early', {}, calledEarly, {}, entersMiss],
    ['does not miss it if it has run anyway', ANYWAY, calledEarly, {}, plans(T - 5 + HOUR)],
    ['leaves the plan alone until then', ANYWAY, { ...calledEarly, redisNow: T - 1 }, {}, { wait: T + SECOND }],
    ['does not miss a postponed tick either', ANYWAY, calledLate, {}, plans(T + MINUTE + HOUR)],
    ['leaves a tick from before its start to the others', {}, late, justStarted, { wait: T + 2 * SECOND }],
    ['reports that tick if there are none', {}, viewOf(UNMET, T + MINUTE), justStarted, misses(T)],
    ['makes up for a tick with catchUp', CATCH_UP, late, {}, { call: T }],
    ['does so after catchUpDelay', CATCH_UP, late, { catchesUpAt: T + MINUTE }, { wait: T + MINUTE }],
    ['does so only once', CATCH_UP, late, { lastCatchUpAt: T + SECOND }, plans(T + HOUR)],
    ['does not with an infinite catchUpDelay', CATCH_UP, late, { catchesUpAt: Infinity }, plans(T + HOUR)],
  ])('%s', (_, job, view, state, step) => {
    expect(stepOf(TIMER, job, view, state)).toEqual(step);
  });
});
