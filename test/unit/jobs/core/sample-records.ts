// Jobs, ticks and records for the tables of the pure functions.
import type { JobRun } from '../../../../lib/api/interfaces/job.interface.js';
import type { Job, KnownSchedule, Schedule, Tick } from '../../../../lib/jobs/core/rules/job.js';
import { idOf, type Ending, type JobRecord } from '../../../../lib/jobs/core/rules/record-format.js';
import type { RecordView } from '../../../../lib/jobs/core/rules/record-view.js';
import { DEFAULT_OPTIONS } from '../../../../lib/locks/options/lock-options.js';
import { IntervalTicks } from '../../../../lib/nest/on-one-replica/ticks/timer-ticks.js';

export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;

/** The time of the tick under test. It is exactly on the hour. */
export const T = Date.parse('2030-01-01T03:00:00Z');

export const HOURLY: KnownSchedule = {
  kind: 'calendar',
  nextAfter: (time) => (Math.floor(time / HOUR) + 1) * HOUR,
  lastBetween: (_from, to) => Math.floor(to / HOUR) * HOUR,
};

export const TIMER: KnownSchedule = new IntervalTicks([], HOUR);

export const CATCH_UP = { catchUp: 30 * MINUTE };
export const REPEAT = { ...CATCH_UP, repeatsInterrupted: true };

export const RUN: JobRun = { due: T, startedAt: T, endedAt: undefined, state: 'running', attempt: 1, owner: 'a:1:x#1' };

export function jobWith(options: Partial<Job> = {}): Job {
  const usual = {
    catchUp: 0,
    repeatsInterrupted: false,
    runsWithoutRedis: false,
    minHold: MINUTE,
    recordsErrorMessage: false,
  };
  return { name: 'job', lock: DEFAULT_OPTIONS, ...usual, ...options };
}

export function tickAt(due: number, schedule: Schedule = HOURLY): Tick {
  return { due, calledAt: due, schedule };
}

/** `now` is on the replica's clock, which is `clockSkewMs` ahead of the Redis clock. */
export function viewOf(record: JobRecord, now = T, clockSkewMs = 0): RecordView {
  return { record, redisNow: now - clockSkewMs, clockSkewMs };
}

/** The record of an hourly job after a run of this tick. Without an outcome (`ending`), the run is still going. */
export function afterRun(due: number, ending: Ending | undefined, crashes = 0): JobRecord {
  const stateAfterEnd = ending === 'succeeded' || ending === 'failed' ? ending : 'interrupted';
  const attempt = crashes + 1;
  const run: JobRun = { ...RUN, due, startedAt: due, attempt, state: ending === undefined ? 'running' : stateAfterEnd };

  const progress = { runId: idOf(run), attempt, crashes, ending };
  return { version: 10, watermark: due, calledAt: due, next: due + HOUR, begun: [due], progress, run, runFormat: 4 };
}

export const endedBy = (ending: Ending | undefined, crashes = 0): JobRecord => afterRun(T, ending, crashes);

/** A job record in which the previous tick has succeeded, and the tick at `T` has not run yet. */
export const UNMET = afterRun(T - HOUR, 'succeeded');
