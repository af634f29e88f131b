import type { KnownSchedule, Tick } from '../../../jobs/core/rules/job.js';

/**
 * Whether the caller of a job method already holds the job lock. This helps to recognize manual calls, because the
 * scheduler never acquires that lock. A held lock is assumed to come from the app's own code.
 * A caller `follows a run` if its async context comes from a run of this job that has ended.
 */
export type Caller = 'holds the lock' | 'follows a run' | 'holds nothing';

/** Distinguishes a method's scheduled calls (by `@Cron()`, `@Interval()` or `@Timeout()`) from the app's own calls. */
export interface TickSource {
  /** Overrides the default of the `minHold` option. `@Interval()` derives it from its period. */
  readonly minHold?: number;

  /** Returns the tick that the current call belongs to, or `undefined` if the call is not from the scheduler. */
  takeTick(caller: Caller): Tick | undefined;

  /** Called after the job method has returned or thrown. `tick` is `undefined` if the call was manual. */
  onRunEnded?(tick: Tick | undefined, outcome: 'succeeded' | 'failed'): void;

  /** Call this once, after the scheduler has started. Returns whether the scheduler is going to call the method. */
  tryAttach(): boolean;

  /** Called after the app has closed. */
  detach?(): void;

  /**
   * Returns the job's schedule, or `undefined` if the job is stopped or is a `@Timeout()`. `JobWatcher` uses the
   * schedule to find missed ticks, and to store the next fire time in Redis.
   */
  activeSchedule(): KnownSchedule | undefined;
}
