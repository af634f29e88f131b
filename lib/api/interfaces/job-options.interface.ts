import type { Duration, InputOf } from './duration.interface.js';
import type { LockOptions } from './lock-options.interface.js';
import type { WithLockOptions } from './with-lock-options.interface.js';

/**
 * The options that `@OnOneReplica()`, `addJob()` and `runOnce()` have in common.
 *
 * @publicApi
 */
export interface JobOptions {
  /**
   * How late a tick may still run if no replica was up, Redis was down, or the job's lock was held. Only the latest
   * missed tick runs. With `0`, such a tick is dropped.
   *
   * The default lets a cron job survive a restart or an outage of up to a minute. It applies to `@Cron()`, `addJob()`,
   * and `runOnce()` with a `CronJob`, unless the job has `onBackendError: 'run'`. If no replica has seen a tick come
   * due, and Redis may have restarted since, the default reports that tick as missed, because it may have run.
   *
   * Milliseconds, at most a week
   * @default 90_000 for a cron job, otherwise `0`
   */
  catchUp?: number;

  /**
   * What happens to a run whose process died or was shut down:
   *
   * - `'skip'`: the job waits for its next tick.
   * - `'repeat'`: the tick begins again within `catchUp`, which you have to set. That happens after each shutdown and
   *   after one crash. A run that throws is only repeated if it threw during a shutdown.
   *
   * A frozen run and its repeat can both finish. So the job has to be idempotent, or use its fencing token.
   *
   * @default 'skip'
   * @see `docs/jobs-reference.md#which-runs-are-repeated`
   */
  onInterrupted?: 'skip' | 'repeat';

  /**
   * How long a tick stays claimed. That is how far the clocks may differ, and how late the scheduler may call the job.
   *
   * For a cron job or a `Date`, less than a second counts as a second.
   *
   * Milliseconds
   * @default 60_000; under `@Interval()`, 90 % of the period
   */
  minHold?: number;

  /**
   * The lease of the job's lock, which is renewed while the job runs. After a crash, the job cannot run for this long.
   * A job that blocks the event loop for this long loses its lock.
   *
   * Without `'repeat'`, the default is 5 s if the job's period and `catchUp` add up to 30 s or less, as under
   * `@Interval(10_000)`. A crash then costs fewer ticks.
   *
   * Milliseconds, minimum: 100
   * @default 30_000; a longer `ttl` in the module's `defaults` wins
   */
  ttl?: number;

  /**
   * Whether the record of a failed run includes the messages of the error and its causes, not just the error's name.
   *
   * Anyone who can read Redis or the dashboard sees them, so leave this off if messages may contain secrets.
   *
   * @default false
   */
  recordErrorMessage?: boolean;
}

/**
 * Options of `@OnOneReplica()`. Some defaults differ from a lock's.
 *
 * @see `docs/jobs-reference.md#options`
 * @publicApi
 */
export type OnOneReplicaOptions = Omit<WithLockOptions, 'wait' | 'permits' | 'shared' | 'ticket' | 'onEveryReplica'> &
  JobOptions;

/**
 * The members of a `CronJob` that `runOnce()` reads. Versions 3 to 5 of the `cron` package have them.
 *
 * @publicApi
 */
export interface CronJobLike {
  /** When the job last fired. */
  lastDate(): Date | null | undefined;
  /** Its schedule. */
  readonly cronTime: {
    /** The first tick after `start`. */
    getNextDateFrom(start: Date, timeZone?: string): object;
  };
}

/**
 * Options of `runOnce()`.
 *
 * @see `docs/jobs-reference.md#options`
 * @publicApi
 */
export interface RunOnceOptions
  extends JobOptions, Pick<LockOptions, 'maxHold' | 'backendWait' | 'signal' | 'label' | 'metadata' | 'transaction'> {
  /**
   * The tick: a time that is the same on all replicas, or the `CronJob` that makes the call. If that job has not fired
   * since the last call with this name, the call is not a tick, and runs like a manual call.
   */
  due: Date | CronJobLike;
}

/**
 * The members of a `CronJob` that `addJob()` uses. Versions 3 to 5 of the `cron` package have them.
 *
 * @publicApi
 */
export interface AddableCronJob extends CronJobLike {
  /** Adds a function that is called at each tick. */
  addCallback(callback: () => Promise<void>): void;
  /** Starts its timer, unless it is already running. */
  start(): void;
  /** Stops its timer. */
  stop(): unknown;
}

/**
 * Options of `addJob()`. Times may be durations such as `'6h'`.
 *
 * @see `docs/jobs-reference.md#options`
 * @publicApi
 */
export type AddJobOptions = InputOf<Omit<RunOnceOptions, 'due' | 'signal'>>;

/**
 * Options of `removeJob()`.
 *
 * @publicApi
 */
export interface RemoveJobOptions {
  /**
   * Whether to only stop the job on this replica. Its record stays in Redis, so a job that is added under the same name
   * still catches up on a missed tick.
   *
   * @default false
   */
  keepRecord?: boolean | undefined;
}

/**
 * Options of `runNow()`.
 *
 * @publicApi
 */
export interface RunNowOptions {
  /**
   * The tick to run again, which the job gets as `RunningJob.due`. The schedule does not change: a tick that is still
   * pending also runs as scheduled.
   *
   * @default the time of the call
   */
  due?: Date | undefined;

  /**
   * How long to wait if the job is running.
   *
   * Milliseconds or a duration, or `Infinity`
   * @default 500
   */
  wait?: Duration | undefined;
}

/**
 * `OnOneReplicaOptions` as `@OnOneReplica()` takes them: times may be durations such as `'6h'`.
 *
 * @publicApi
 */
export type OnOneReplicaOptionsInput = InputOf<OnOneReplicaOptions>;

/**
 * `RunOnceOptions` as `runOnce()` takes them: times may be durations such as `'6h'`.
 *
 * @publicApi
 */
export type RunOnceOptionsInput = InputOf<RunOnceOptions>;
