import type { AcquireOptions } from '../../../../lib/engine/lock-engine.js';
import type { LockHandle } from '../../../../lib/engine/lock/lock-handle.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import type { SimulatedRedis } from '../redis/simulated-redis.js';
import type { Weather } from '../world/weather.js';

/** simulation.long.spec.ts explains each invariant of locks, and jobs/jobs.long.spec.ts each one of jobs. */
export type Invariant =
  | 'exclusion'
  | 'fencing'
  | 'timeout'
  | 'fairness'
  | 'notified in time'
  | 'nothing left'
  | 'kept'
  | 'liveness'
  | 'no false alarm'
  | 'no false refusal'
  | 'no false loss'
  | 'no crash'
  | 'once'
  | 'no overlap'
  | 'only when due'
  | 'reported'
  | 'counted once'
  | 'no false report'
  | 'caught up'
  | 'keeps running'
  | 'lastRun'
  | 'watermark'
  | 'operator'
  | 'knows itself'
  | 'removed';

export interface Violation {
  readonly invariant: Invariant;
  readonly what: string;
}

/** A lock that its caller has not released yet. */
export interface Holding {
  readonly process: SimulatedProcess;
  readonly lock: LockHandle;
  readonly terms: AcquireOptions;
  readonly grantedAt: number;
  /** The longest time in ms for which a renewal may prolong its lease. */
  ttl: number;
  /** Whether the holder was notified that it has lost the lock. */
  isNotified: boolean;
  /** Whether the holder was asked to finish. Only for leaders. */
  isStopped?: boolean;
  /** Its caller has called `handOff()`, so it no longer relies on the lock once that is released. */
  isHandedOff?: boolean;
}

/** A call that takes time. */
export interface Call {
  readonly process: SimulatedProcess;
  readonly what: string;
  /** How long the call may take, in ms. */
  readonly limit: number;
  /** The key, if the caller wants to lock a single one. */
  readonly key?: string | undefined;
  /** All keys that the caller wants to lock. */
  readonly keys?: readonly string[];
  /** The `wait` of the caller, in ms. */
  readonly wait?: number;
  /** How many callers may hold the key at once. Default: 1. */
  readonly permits?: number;
  /** The invariant that a longer wait violates. Default: `timeout`. */
  readonly invariant?: Invariant;
}

/** A waiting caller. */
export interface Waiting extends Call {
  limit: number;
  /** When it began to wait, in true time. */
  readonly begin: number;
  /** When it began to wait, by the clock of its process. */
  readonly since: number;
  readonly blockedBefore: number;
}

/** Allows for timers that fire late, and for rounded milliseconds. */
export const TOLERANCE_MS = 10;

/** For a watch that checks some of the invariants on one server. */
export interface WatchInit {
  readonly server: SimulatedRedis;
  /** True time. */
  readonly now: () => number;
  readonly weather: Weather;
  /** Since when the server answers all commands of a process in time. */
  readonly goodSince: (process: SimulatedProcess) => number;
  readonly holdings: ReadonlySet<Holding>;
  /** In the order in which they began to wait. */
  readonly waitings: ReadonlySet<Waiting>;
  readonly report: (invariant: Invariant, what: string) => void;
}

/** Remembers since when something has been in its present state. */
export class States {
  readonly #states = new Map<string, { readonly state: string; readonly since: number }>();

  constructor(private readonly now: () => number) {}

  /** Since when `what` has been in this state. `Infinity` without a state. */
  since(what: string, state: string | undefined): number {
    const before = this.#states.get(what);
    if (state === undefined) this.#states.delete(what);
    else if (before?.state === state) return before.since;
    else this.#states.set(what, { state, since: this.now() });
    return state === undefined ? Infinity : this.now();
  }
}

/** How much longer a process sleeps if none of its callers has a time limit, unless the lease that it knows of ends first. */
const LONG_SLEEP_EXTRA_MS = 23_000;

/**
 * For how many ms a free key should have been taken.
 *
 * - `free`: since when it is free
 * - `ready`, `readyWithLimit`: since when a caller can ask for it, and one with a time limit
 */
export function overdueBy(
  now: number,
  free: number,
  {
    ready,
    readyWithLimit,
    weather,
  }: { readonly ready: number; readonly readyWithLimit: number; readonly weather: Weather },
): number {
  const longSleep = Math.min(LONG_SLEEP_EXTRA_MS, Math.max(weather.extendsTo ?? 0, ...weather.ttls));
  return now - Math.min(Math.max(readyWithLimit, free), Math.max(ready, free) + longSleep);
}
