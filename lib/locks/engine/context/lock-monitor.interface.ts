import type { LockLostError } from '../../../api/errors/lock-lost.error.js';

/** How the holder got the key. */
export type HandOver =
  /** The process sent an attempt without being notified by Redis. */
  | 'asked'
  /** The process sent an attempt after Redis had notified it that the key may be free. */
  | 'woken'
  /** Another process released the key, and Redis passed it straight to this process. */
  | 'granted'
  /** Another caller in the same process handed the key over, without a Redis command. */
  | 'local';

/** A call that requests a lock, as the monitor sees it. */
export interface MonitoredCall {
  readonly keys: readonly string[];
  readonly label: string | undefined;
}

/** A lock that a caller holds. */
export interface MonitoredLock extends MonitoredCall {
  readonly fencingToken: number;
  /** Milliseconds from the call until the caller had the lock. */
  readonly waitedMs: number;
  readonly handOver: HandOver;
}

/**
 * Receives the events of every lock, for metrics and traces. Without subscribers there is no overhead. No method may
 * throw.
 */
export interface LockMonitor {
  /** If false, the engine does not call `acquiring()`. */
  readonly monitorsCalls: boolean;
  /** If false, the engine does not call `held()`, `released()` or `lost()`. */
  readonly monitorsLocks: boolean;
  /** Wraps a request for a lock. Must call `acquire` once and return its result. */
  acquiring<T>(call: MonitoredCall, acquire: () => Promise<T>): Promise<T>;
  held(lock: MonitoredLock): void;
  /** The holder released the lock. `lost()` follows if the key was already gone from Redis. */
  released(lock: MonitoredLock, heldMs: number): void;
  lost(lock: MonitoredLock, heldMs: number, error: LockLostError): void;
  /** This process released the key so that another process gets a turn, although local callers still wait for it. */
  relayed(firstWaiter: MonitoredCall): void;
  /** Redis has refused the subscription for wake-up messages, so waiting processes have to poll. */
  wakeUpsRefused(refusal: Error): void;
}

/** The default monitor, which ignores all events. */
export const NO_MONITOR: LockMonitor = {
  monitorsCalls: false,
  monitorsLocks: false,
  acquiring: (_call, acquire) => acquire(),
  held: () => undefined,
  released: () => undefined,
  lost: () => undefined,
  relayed: () => undefined,
  wakeUpsRefused: () => undefined,
};
