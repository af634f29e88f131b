/**
 * Why a call did not run its job. `elsewhere` is the normal case on all replicas but one.
 *
 * @see `docs/jobs-reference.md#reasons`
 * @publicApi
 */
export type JobSkipReason = 'elsewhere' | 'overlap' | 'backend' | 'late' | 'clock' | 'closed';

/**
 * What `runOnce()` and `runNow()` return: the result of the function, or why this replica did not run it.
 *
 * @publicApi
 */
export type RunOnceResult<T> =
  | {
      /** This replica has run the job. */
      readonly ran: true;
      /** What the function returned. */
      readonly result: T;
    }
  | {
      /** This replica has not run the job. */
      readonly ran: false;
      /** Why not. */
      readonly reason: JobSkipReason;
    };

/**
 * The last run of a job. Times are milliseconds since 1970, by the clock of the replica that ran it.
 *
 * @publicApi
 */
export interface JobRun {
  /** The tick that the run belongs to. For a manual call, the `due` of `runNow()`, or else the time of the call. */
  readonly due: number;
  /** When the run began. */
  readonly startedAt: number;
  /** When it ended; `undefined` while it runs, and if its process died. */
  readonly endedAt: number | undefined;
  /**
   * `failed`: the job threw an error, or reached its `maxHold`. `interrupted`: it lost its lock in another way, usually
   * because its process died or was shut down. An error during a shutdown is an interruption too.
   */
  readonly state: 'running' | 'succeeded' | 'failed' | 'interrupted';
  /** 1 for the first run of a tick, incremented for each repeat. */
  readonly attempt: number;
  /** The replica, as in `LockInfo.owner`: `host:pid:instance#counter`. */
  readonly owner: string;
  /**
   * Why the run failed or was interrupted, if that is known: the name of the error, such as `TypeError`. With
   * `recordErrorMessage`, the messages of the error and of its causes follow. It is one line of at most 200 characters.
   */
  readonly error?: string | undefined;
}

/**
 * Describes the current job run.
 *
 * @publicApi
 */
export interface RunningJob {
  /** The name of the job. */
  readonly name: string;
  /** The tick that the run belongs to. For a manual call, the `due` of `runNow()`, or else the time of the call. */
  readonly due: Date;
  /** 1 for the first run of a tick, incremented for each repeat. */
  readonly attempt: number;
  /**
   * - `schedule`: the run is on time.
   * - `catch-up`: it makes up for a tick, because of `catchUp`, or repeats an interrupted run.
   * - `hand`: your code has called the job, or `runNow()`.
   */
  readonly trigger: 'schedule' | 'catch-up' | 'hand';
  /**
   * Aborts when the shutdown begins, or the lock is lost. During a shutdown, a job that throws counts as interrupted,
   * and one that returns has succeeded. To let a run finish within `shutdownGrace`, stop on
   * `locks.current(name)?.signal` instead.
   */
  readonly signal: AbortSignal;
}
