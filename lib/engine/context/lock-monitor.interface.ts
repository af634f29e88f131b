import type { LockLostError } from '../../errors/lock-lost.error.js';

/**
 * How the holder got the key: its process asked Redis (`asked`); it asked after a wake-up (`woken`); the previous
 * process gave it the key (`granted`); or another caller of the same process did, without a command (`local`).
 */
export type HandOver = 'asked' | 'woken' | 'granted' | 'local';

/** A caller that wants a lock. */
export interface MonitoredCall {
  readonly keys: readonly string[];
  readonly label: string | undefined;
}

/** A lock that a caller holds. */
export interface MonitoredLock extends MonitoredCall {
  readonly fencingToken: number;
  /** Milliseconds from when the caller asked until it had the lock. */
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
  /** A caller asks for a lock. Calls `ask` once and returns its result. */
  acquiring<T>(call: MonitoredCall, ask: () => Promise<T>): Promise<T>;
  held(lock: MonitoredLock): void;
  /** The holder released the lock. `lost()` follows if the key was already gone from Redis. */
  released(lock: MonitoredLock, heldMs: number): void;
  lost(lock: MonitoredLock, heldMs: number, error: LockLostError): void;
  /** The key went to another process, although callers of this process wait. `first`: the first of them. */
  relayed(first: MonitoredCall): void;
  /** The server forbids subscriptions. */
  wakeUpsRefused(refusal: Error): void;
}

/** Ignores everything. */
export const NO_MONITOR: LockMonitor = {
  monitorsCalls: false,
  monitorsLocks: false,
  acquiring: (_call, ask) => ask(),
  held: () => undefined,
  released: () => undefined,
  lost: () => undefined,
  relayed: () => undefined,
  wakeUpsRefused: () => undefined,
};
