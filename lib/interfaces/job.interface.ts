/**
 * Why a call did not run its job:
 *
 * - `elsewhere`: another replica has the tick, has run it, or has reported it as missed.
 * - `overlap`: an earlier run, or other code, holds the lock of the job.
 * - `backend`: Redis did not work.
 * - `late`: the call came later than `minHold` and `catchUp` allow, or after that of a later `Date`.
 * - `clock`: the clock of this replica, or the `Date` of the tick, is ahead by more than `minHold`.
 * - `closed`: the app shuts down.
 *
 * @publicApi
 */
export type JobSkipReason = 'elsewhere' | 'overlap' | 'backend' | 'late' | 'clock' | 'closed';

/**
 * What `runOnce()` returns: the result of the function, or why this replica did not run it.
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
  /** The tick that the run belongs to. For a call by your own code, the time of the call. */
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
  /** 1 for the first run of a tick, and one more for each repetition. */
  readonly attempt: number;
  /** The replica, as in `LockInfo.owner`: `host:pid:instance#counter`. */
  readonly owner: string;
}
