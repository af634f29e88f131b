import { describe, expect, it } from '@jest/globals';
import { decideAtStartup, type StartupStep } from '../../../../../lib/jobs/core/rules/decide-at-startup.js';
import type { Job, KnownSchedule } from '../../../../../lib/jobs/core/rules/job.js';
import type { JobRecord } from '../../../../../lib/jobs/core/rules/record-format.js';
import type { RecordView } from '../../../../../lib/jobs/core/rules/record-view.js';
import {
  CATCH_UP,
  endedBy,
  HOUR,
  HOURLY,
  jobWith,
  MINUTE,
  REPEAT,
  T,
  TIMER,
  UNMET,
  viewOf,
} from '../sample-records.js';

describe('a replica that starts', () => {
  function startupStep(job: Partial<Job>, view: RecordView, schedule: KnownSchedule, catchesUpAt = 0): unknown {
    const now = view.redisNow + view.clockSkewMs;
    const step: StartupStep = decideAtStartup(jobWith(job), view, { schedule, now, catchesUpAt });
    if (step.kind === 'call') return { call: step.tick.due };
    if (step.kind === 'wait') return { wait: step.until };
    return step.kind === 'write'
      ? { next: step.recordUpdate.record.next, reports: step.recordUpdate.reports }
      : step.kind;
  }
  const down = (due: number) => [{ kind: 'down', due }];
  const yearly = { ...UNMET, next: T + 8_000 * HOUR };

  it.each<[string, Partial<Job>, JobRecord, now: number, step: unknown]>([
    ['sets the next fire time of a new job', CATCH_UP, { version: 0 }, T + 1, { next: T + HOUR, reports: [] }],
    ['does nothing if all is well', CATCH_UP, UNMET, T - 1, 'nothing'],
    ['corrects the next fire time of another schedule', {}, yearly, T - 1, { next: T, reports: [] }],
    ['leaves a past tick of another schedule to JobWatcher', {}, { ...UNMET, next: T - MINUTE }, T - 1, 'nothing'],
    ['does not go back to a tick that a faster clock has run', {}, endedBy('succeeded'), T - 1, 'nothing'],
    ['catches up on the latest tick', CATCH_UP, UNMET, T + HOUR + MINUTE, { call: T + HOUR }],
    ['leaves a tick to slower clocks within minHold', {}, UNMET, T + 1_000, { wait: T + MINUTE }],
    ['reports missed ticks after minHold', {}, UNMET, T + HOUR + MINUTE, { next: T + 2 * HOUR, reports: down(T) }],
    ['reports a tick after catchUp', CATCH_UP, UNMET, T + 40 * MINUTE, { next: T + HOUR, reports: down(T) }],
    ['waits as a standby for a run that may be repeated', REPEAT, endedBy(undefined), T + MINUTE, { call: T }],
    ['waits for any other run, which may have crashed', {}, endedBy(undefined), T + MINUTE, 'wait for the run'],
  ])('%s', (_, job, record, now, step) => {
    expect(startupStep(job, viewOf(record, now), HOURLY)).toEqual(step);
  });

  it('sets the next fire time during catchUpDelay, but does not catch up', () => {
    const catchesUpAt = T + 2 * MINUTE;
    const stepFor = (record: JobRecord): unknown => startupStep(CATCH_UP, viewOf(record, T + 1), HOURLY, catchesUpAt);

    expect(stepFor(UNMET)).toEqual({ wait: catchesUpAt });
    expect(stepFor({ version: 0 })).toEqual({ next: T + HOUR, reports: [] });
  });

  it.each<[string, Partial<Job>, JobRecord, now: number, step: unknown]>([
    ['leaves an unmet tick to JobWatcher', CATCH_UP, UNMET, T + MINUTE, 'nothing'],
    ['follows a shorter period', {}, yearly, T, { next: T + HOUR, reports: [] }],
  ])('with an interval %s', (_, job, record, now, step) => {
    expect(startupStep(job, viewOf(record, now), TIMER)).toEqual(step);
  });
});
