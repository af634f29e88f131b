import type { LockLostError } from '../../errors/lock-lost.error.js';

/** How the holder got the key. */
export type HandOver =
  /** By an attempt that its process sent of its own accord. */
  | 'asked'
  /** By an attempt after a wake-up. */
  | 'woken'
  /** By an attempt after a grant, when another process released the key. */
  | 'granted'
  /** From another caller of the same process, without a command. */
  | 'local';

/** A caller that wants a lock. */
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
  /** Whether to call `acquiring()`. */
  readonly monitorsCalls: boolean;
  /** Whether to call the methods below. */
  readonly monitorsLocks: boolean;
  /** A caller wants a lock. Calls `acquire` once and returns its result. */
  acquiring<T>(call: MonitoredCall, acquire: () => Promise<T>): Promise<T>;
  held(lock: MonitoredLock): void;
  /** The holder released the lock. `lost()` follows if the key was already gone from Redis. */
  released(lock: MonitoredLock, heldMs: number): void;
  lost(lock: MonitoredLock, heldMs: number, error: LockLostError): void;
  /** The key went to another process, although callers of this process wait for it. */
  relayed(firstWaiter: MonitoredCall): void;
  /** The server forbids subscriptions. */
  wakeUpsRefused(refusal: Error): void;
}

/** Ignores everything. */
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
