/** The name of the job under test. */
export const JOB = 'job';

/** The name prefix of the other jobs, which are never due. */
export const IDLE_JOB = 'idle';

/** The epoch time of the first tick, and a multiple of every period. All other times are relative to it. */
export const FIRST_TICK = 1_800_057_600_000;

/** The length of the storm, the phase in which faults happen, in job periods. */
export const STORM_TICKS = 4;

export const SHUTDOWN_GRACE_MS = 3_000;

/** How the job is triggered. `recipe` is a `CronJob` plus a `runOnce()` call for the latest tick at startup. */
export type Scheduler = 'cron' | 'recipe' | 'date' | 'interval' | 'timeout';

/** The behavior of one run. A run that `hangs` returns when the phase of faults ends. */
export interface Work {
  readonly ms: number;
  readonly ends: 'returns' | 'throws' | 'hangs' | 'blocks' | 'crashes';
  readonly obeysSignal: boolean;
  /** Only for a job from `addJob()`: the run removes its job, and the replica adds it again after `ms`. */
  readonly removal?: { readonly at: 'the start' | 'the end' | 'the next turn'; readonly ms: number };
}

export const QUICK: Work = { ms: 20, ends: 'returns', obeysSignal: true };

export const REPLICA_FAULTS = ['dies', 'shuts down', 'freezes', 'is cut off', 'loses replies', 'is cut'] as const;
export const FLEET_FAULTS = ['all die', 'all shut down', 'Redis is down', 'Redis freezes'] as const;
export const QUORUM_FAULTS = ['a server is down', 'a server freezes'] as const;

export type FaultKind =
  | (typeof REPLICA_FAULTS | typeof FLEET_FAULTS | typeof QUORUM_FAULTS)[number]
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
  /** The index of the affected replica, or of the affected server in a quorum. */
  readonly slot: number;
  /**
   * Depending on `kind`: the fault's duration, the delay until the replica or its job restarts, or how far the clock is
   * set back. For "Run again", the time between loading the dashboard and clicking.
   */
  readonly ms: number;
}

/** A fault that hits a replica after Redis has accepted its record write, but before the reply arrives. */
export interface Trap extends Pick<Fault, 'kind' | 'ms'> {
  /** The index of the write that triggers the fault, counted from 0 across all replicas. */
  readonly write: number;
}

/** A new app version: replicas that start after `from` use this `period`. */
export interface Release {
  readonly from: number;
  /** When the release is rolled back. */
  readonly until?: number;
  readonly period: number;
}

/** A simulation's setup and faults. It is plain data, so shrink.ts can drop parts of it to simplify a failure. */
export interface Plan {
  readonly seed: number;
  readonly scheduler: Scheduler;
  /** Whether the cron job comes from `addJob()`. Manual calls then go through `runNow()`. */
  readonly isAdded: boolean;
  /** Makes the job from `addJob()` a *reminder*: a job whose only tick is at this time. */
  readonly date?: number | undefined;
  /** The job's period on the initial replicas. `release` may change it for later ones. */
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
  /** The number of Redis servers. Several servers form a quorum. */
  readonly servers: number;
  /** For each initial replica, how many ms its clock is ahead. Replicas that are added later reuse these values. */
  readonly skews: readonly number[];
  readonly latency: number;
  /** The behavior of the first run, the second run, and so on. Runs beyond this list are `QUICK`. */
  readonly works: readonly Work[];
  readonly faults: readonly Fault[];
  readonly traps: readonly Trap[];
}

// These defaults are copied from the manual, not imported, so that a wrong default in the library fails the checks.

export const toleranceOf = ({ minHold = 60_000 }: Plan['options']): number => Math.max(minHold, 1_000);

export const catchUpOf = ({ scheduler, options }: Pick<Plan, 'scheduler' | 'options'>): number =>
  options.catchUp ?? (scheduler === 'cron' || scheduler === 'recipe' ? 90_000 : 0);

export const hasDefaultCatchUp = (plan: Plan): boolean => plan.options.catchUp === undefined && catchUpOf(plan) > 0;

/** The lease of a manual run. No run has a longer one. */
export const longestTtlOf = ({ ttl = 30_000 }: Plan['options']): number => ttl;

/** The lease of a tick's run, on a replica with this period. */
export function ttlOf(plan: Plan, period = Math.max(plan.period, plan.release?.period ?? 0)): number {
  const { scheduler, options, date } = plan;
  const hasNextTick = scheduler !== 'date' && scheduler !== 'timeout' && date === undefined;
  const isShort = hasNextTick && options.onInterrupted === undefined && period + catchUpOf(plan) < 30_000;
  return options.ttl ?? (isShort ? 5_000 : 30_000);
}

export const hasTimer = ({ scheduler }: Pick<Plan, 'scheduler'>): boolean =>
  scheduler === 'interval' || scheduler === 'timeout';

export const stormEndOf = ({ period }: Plan): number => STORM_TICKS * period;

/** The largest difference between a replica's clock and the true time. */
export const maxSkewOf = ({ skews }: Plan): number => Math.max(...skews.map(Math.abs));

export function periodAt({ release, period }: Plan, time: number): number {
  const isReleased = release !== undefined && release.from <= time && time < (release.until ?? Infinity);
  return isReleased ? release.period : period;
}
