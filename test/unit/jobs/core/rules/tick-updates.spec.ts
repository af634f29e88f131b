import { describe, expect, it } from '@jest/globals';
import { DATES, type Tick } from '../../../../../lib/jobs/core/rules/job.js';
import type { JobRecord } from '../../../../../lib/jobs/core/rules/record-format.js';
import type { TickRange } from '../../../../../lib/jobs/core/rules/record-view.js';
import { advanceWatermark } from '../../../../../lib/jobs/core/rules/tick-updates.js';
import { afterRun, HOUR, jobWith, T, tickAt, TIMER, viewOf } from '../sample-records.js';

const JOB = jobWith();
const DONE = afterRun(T, 'succeeded');

const hours = (count: number): number => T + count * HOUR;

describe('the watermark', () => {
  it.each<[string, JobRecord, Tick, firstMissed: number | undefined, reportedHere?: TickRange]>([
    ['passes nothing on its way to the next tick', DONE, tickAt(hours(1)), undefined],
    ['reports the first of the ticks that it passes', DONE, tickAt(hours(3)), hours(1)],
    ['passes nothing at the first tick of a job', { version: 0 }, tickAt(hours(3)), undefined],
    ['passes the ticks since the first startup', { version: 1, next: hours(2) }, tickAt(hours(3)), hours(2)],
    ['passes nothing before the stored next fire time', { ...DONE, next: hours(24) }, tickAt(hours(3)), undefined],
    ['knows no ticks between two Dates', { ...DONE, next: undefined }, tickAt(hours(3), DATES), undefined],
    ['lets a timer be late by less than a period', DONE, tickAt(hours(1.9), TIMER), undefined],
    ['reports a timer that is late by a period', DONE, tickAt(hours(2), TIMER), hours(1)],
    ['skips what this process has reported', DONE, tickAt(hours(3)), undefined, { from: hours(1), to: hours(2) }],
    [
      'passes no timer tick that is only claimed late',
      DONE,
      { ...tickAt(hours(1), TIMER), calledAt: hours(3) },
      undefined,
    ],
    ['reports ticks after a reported one', DONE, tickAt(hours(3)), hours(2), { from: hours(1), to: hours(1) }],
    ['reports ticks before a reported one', DONE, tickAt(hours(3)), hours(1), { from: hours(2), to: hours(2) }],
  ])('%s', (...[, record, tick, firstMissed, reportedHere]) => {
    const recordUpdate = advanceWatermark(JOB, { ...viewOf(record, tick.due), reportedHere }, tick);

    expect(recordUpdate.reports).toEqual(firstMissed === undefined ? [] : [{ kind: 'down', due: firstMissed }]);
    expect(recordUpdate.record).toMatchObject({ watermark: tick.due, progress: undefined });
  });

  it('of a timer is stored by the Redis clock', () => {
    const { record } = advanceWatermark(JOB, viewOf(DONE, hours(2), 5_000), tickAt(hours(2), TIMER));
    expect(record).toMatchObject({ calledAt: hours(2) - 5_000, next: hours(3) - 5_000 });
  });
});
