import type { LockHandle } from '../../../../lib/locks/engine/holder/lock-handle.js';
import type { AcquireOptions } from '../../../../lib/locks/engine/lock-engine.js';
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
  | 'fresh'
  | 'guarded commit'
  | 'no deadlock'
  | 'no false victim'
  | 'liveness'
  | 'no false alarm'
  | 'no false refusal'
  | 'no false loss'
  | 'no command'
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
  /** The longest lease that a renewal of this lock may set, in ms. */
  ttl: number;
  /** Whether the holder was notified that it has lost the lock. */
  isNotified: boolean;
  /** Whether the holder was asked to finish. Only for leaders. */
  isStopped?: boolean;
  /** Whether the caller has called `handOff()`. Such a caller stops relying on the lock once it is released. */
  isHandedOff?: boolean;
}

/** A call to the library whose duration the watcher checks. */
export interface Call {
  readonly process: SimulatedProcess;
  readonly what: string;
  /** How long the call may take, in ms. */
  readonly limit: number;
  /** The key, if the caller wants to lock a single one. */
  readonly key?: string | undefined;
  /** All keys that the caller wants to lock. */
  readonly keys?: readonly string[];
  /** The caller's `wait` option, in ms. */
  readonly wait?: number;
  /** The caller's `ttl` option, in ms. */
  readonly ttl?: number;
  /** How many callers may hold the key at once. Default: 1. */
  readonly permits?: number;
  /** The invariant that a longer wait violates. Default: `timeout`. */
  readonly invariant?: Invariant;
}

/** A call in progress. */
export interface Waiting extends Call {
  limit: number;
  /** Whether the call has to end without waiting for a reply. */
  isAborted?: boolean;
  /** When the call began, on the simulation's clock. */
  readonly begin: number;
  /** When the call began, on its process's clock. */
  readonly since: number;
  readonly blockedBefore: number;
}

/** Allows for timers that fire late, and for rounded milliseconds. */
export const TOLERANCE_MS = 10;

/** The dependencies of a *watch*: a class that checks some of the invariants on one server. */
export interface WatchInit {
  readonly server: SimulatedRedis;
  /** Reads the simulation's clock, which has no drift. */
  readonly now: () => number;
  readonly weather: Weather;
  /** The time since which the server has answered every command of the process in time. */
  readonly healthySince: (process: SimulatedProcess) => number;
  readonly holdings: ReadonlySet<Holding>;
  /** The calls in progress, oldest first. */
  readonly waitings: ReadonlySet<Waiting>;
  readonly report: (invariant: Invariant, what: string) => void;
}

/** Tracks how long named things have been in their current state. */
export class States {
  readonly #states = new Map<string, { readonly state: string; readonly since: number }>();

  constructor(private readonly now: () => number) {}

  /** Records the state of `what`, and returns when that state began. Returns `Infinity` if `state` is undefined. */
  since(what: string, state: string | undefined): number {
    const before = this.#states.get(what);
    if (state === undefined) this.#states.delete(what);
    else if (before?.state === state) return before.since;
    else this.#states.set(what, { state, since: this.now() });
    return state === undefined ? Infinity : this.now();
  }
}

/** If all its callers wait without a limit, a process may sleep this much longer, but not beyond the lease's expiry. */
const LONG_SLEEP_EXTRA_MS = 23_000;

/**
 * How long ago a waiting caller could have acquired a free key, in ms.
 *
 * - `free`: when the key became free
 * - `ready`: when the first waiting caller became able to acquire it
 * - `readyWithLimit`: like `ready`, but only counts callers with a time limit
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
