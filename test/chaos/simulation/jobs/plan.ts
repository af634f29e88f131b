/** The name of the job that a world is about. */
export const JOB = 'job';

/** How the names of all other jobs begin. */
export const IDLE_JOB = 'idle';

/** The time of day of the first tick. It is a multiple of every period. All other times count from it. */
export const FIRST_TICK = 1_800_057_600_000;

/** For how many periods faults happen. */
export const STORM_TICKS = 4;

export const SHUTDOWN_GRACE_MS = 3_000;

/** What calls the job. `recipe` is a `CronJob`, and `runOnce()` with the latest tick as a `Date` at the start. */
export type Scheduler = 'cron' | 'recipe' | 'date' | 'interval' | 'timeout';

/** What one run does. A run that hangs ends with the storm. */
export interface Work {
  readonly ms: number;
  readonly ends: 'returns' | 'throws' | 'hangs' | 'blocks' | 'crashes';
  readonly obeysSignal: boolean;
  /** For a job of `addJob()`: the replica removes it, and adds it again after `ms`. */
  readonly removal?: { readonly at: 'the start' | 'the end' | 'the next turn'; readonly ms: number };
}

export const QUICK: Work = { ms: 20, ends: 'returns', obeysSignal: true };

export const OF_A_REPLICA = ['dies', 'shuts down', 'freezes', 'is cut off', 'loses replies', 'is cut'] as const;
export const OF_ALL = ['all die', 'all shut down', 'Redis is down', 'Redis freezes'] as const;
export const OF_A_QUORUM = ['a server is down', 'a server freezes'] as const;

export type FaultKind =
  | (typeof OF_A_REPLICA | typeof OF_ALL | typeof OF_A_QUORUM)[number]
  | 'is added'
  | 'is scaled down'
  | 'Redis loses its data'
  | 'Redis restarts empty'
  | 'Redis takes a snapshot'
  | 'Redis restarts from its snapshot'
  | 'the job is paused'
  | 'the job is resumed'
  | 'the job is forgotten'
  | 'is run again'
  | 'the clock of Redis is set back'
  | 'the lock is released by force'
  | 'is called manually'
  | 'removes the job'
  | 'adds the job anew'
  | 'all remove the job';

export interface Fault {
  readonly at: number;
  readonly kind: FaultKind;
  /** The replica, or the server of a quorum. */
  readonly slot: number;
  /**
   * How long the fault lasts, how long until the replica or its job starts again, or how far the clock is set. For
   * "Run again", the time from reading the page to the click.
   */
  readonly ms: number;
}

/** A fault that strikes a replica between its write of the record and the reply. */
export interface Trap extends Pick<Fault, 'kind' | 'ms'> {
  /** Counts the writes of all replicas, from 0. */
  readonly write: number;
}

/** The period of the replicas that start from this time on. */
export interface Release {
  readonly from: number;
  /** When the release is rolled back. */
  readonly until?: number;
  readonly period: number;
}

/** Everything that happens in a world, as plain data, so that parts of it can be left out. */
export interface Plan {
  readonly seed: number;
  readonly scheduler: Scheduler;
  /** Whether the cron job comes from `addJob()`. Manual calls then go through `runNow()`. */
  readonly isAdded: boolean;
  /** Set if the job of `addJob()` is a reminder: this tick is its only one. */
  readonly date?: number | undefined;
  /** The period of the first replicas. */
  readonly period: number;
  readonly release?: Release | undefined;
  readonly waitsForCompletion: boolean;
  readonly options: {
    readonly catchUp?: number;
    readonly onInterrupted?: 'repeat';
    readonly maxHold?: number;
    readonly ttl?: number;
    readonly minHold?: number;
    readonly backendWait?: number;
  };
  readonly catchUpDelay: number;
  /** How many other jobs each replica has. They are never due. */
  readonly idleJobs: number;
  /** More than one are a quorum. */
  readonly servers: number;
  /** How far the clock of each first replica is ahead of the true time. Added ones take these in turn. */
  readonly skews: readonly number[];
  readonly latency: number;
  /** In the order of the runs. Later runs are `QUICK`. */
  readonly works: readonly Work[];
  readonly faults: readonly Fault[];
  readonly traps: readonly Trap[];
}

// The defaults are those of the manual. They are not imported, so that a mistake in the package does not change them.

export const toleranceOf = ({ minHold = 60_000 }: Plan['options']): number => Math.max(minHold, 1_000);

export const ttlOf = ({ ttl, onInterrupted }: Plan['options']): number => ttl ?? (onInterrupted ? 30_000 : 5_000);

export const hasTimer = ({ scheduler }: Pick<Plan, 'scheduler'>): boolean =>
  scheduler === 'interval' || scheduler === 'timeout';

export const stormEndOf = ({ period }: Plan): number => STORM_TICKS * period;

/** How far a clock is from the true time at most. */
export const spreadOf = ({ skews }: Plan): number => Math.max(...skews.map(Math.abs));

export function periodAt({ release, period }: Plan, time: number): number {
  const isReleased = release !== undefined && release.from <= time && time < (release.until ?? Infinity);
  return isReleased ? release.period : period;
}
