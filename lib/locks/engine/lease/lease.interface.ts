import type { LockLostReason, LossDetail } from '../../../api/errors/lock-lost.error.js';
import type { ReleaseOutcome } from '../../../api/interfaces/lock.interface.js';
import type { Clock } from '../../../util/time/clock.js';
import type { CleanupTask } from '../store/cleaner.js';
import type { LockStore } from '../store/lock-store.interface.js';

/** Why a lease was lost. */
export interface Loss {
  readonly reason: LockLostReason;
  readonly detail?: LossDetail | undefined;
  /** The last error of the store, if it failed. */
  readonly cause?: unknown;
  /** Extra text for the error message, such as the store's description of `cause`. */
  readonly failure?: string | undefined;
  /** The same text as `failure`, but with the server's address, for the log. Only set if `failure` omits an address. */
  readonly fullFailure?: string | undefined;
}

/** How long a process may keep a key for its own callers before it checks whether another process waits. */
export interface QuantumOptions {
  /** The maximum number of hand-overs from one local caller to the next. */
  readonly handOvers: number;
  readonly ms: number;
}

/** The dependencies and settings that all leases of a process share. */
export interface LeaseContext {
  readonly store: LockStore;
  readonly clock: Clock;
  readonly quantum: QuantumOptions;
}

export interface LeaseInit {
  readonly key: string;
  readonly value: string;
  readonly ttl: number;
  readonly renew: boolean;
  /** Whether the lease may be handed over from one caller to the next. */
  readonly isTransferable: boolean;
  /** How many callers may hold the key at once, or `READERS`. The readers of a process share one lease. */
  readonly permits: number;
  /** When the command that acquired the key was sent, on the monotonic clock. */
  readonly sentAt: number;
  /** How long Redis keeps the key at first, in ms. Only set for a redeemed ticket, and never below `ttl`. */
  readonly initialTtl?: number | undefined;
}

/** The task that removes the value of a lease from its key. */
export interface LeaseCleanupTask extends CleanupTask {
  readonly keepUntil: number;
}

/** A lease as its holders see it. `Lease` documents the members. */
export interface HeldLease {
  readonly key: string;
  readonly value: string;
  readonly ttl: number;
  readonly longestTtl: number;
  readonly validUntil: number;
  readonly lastToken: number | undefined;
  readonly wasLost: boolean;
  readonly renewalsInFlight: ReadonlySet<Promise<unknown>> | undefined;
  isHeldAt(now: number): boolean;

  addHolder(holder: LeaseHolder): void;
  hasHolder(holder: LeaseHolder): boolean;
  tryHandOver(holder: LeaseHolder, now: number): boolean;
  raiseToken(minToken: number): void;

  renew(ttl: number): Promise<void>;
  setTtl(ttl?: number, shorten?: 'now' | 'with the next renewal'): Promise<void>;
  expireIn(ms: number): Promise<void>;
  stopRenewalFor(holder: LeaseHolder): void;
  resumeRenewal(): void;

  release(keepFor: number, now?: number, holder?: LeaseHolder): Promise<ReleaseOutcome>;
  detach(): void;
  toCleanupTask(keepFor: number): LeaseCleanupTask;
}

/** The interface through which a lease queries and notifies a caller that holds it. */
export interface LeaseHolder {
  /** The decorated method that runs under the lock, if there is one. */
  readonly target?: string | undefined;
  /** How long the key has to stay taken if it is released now, in ms. */
  readonly minHoldLeft: number;
  /** How long ago the holder acquired its lock. */
  readonly ageMs: number;
  /**
   * True if callers may be waiting for this holder outside this key's queue, such as in the queue for another of its
   * keys.
   */
  readonly hidesWaiters?: boolean;
  /** True if a caller got the lock from `acquire()`. Such a lock does not appear in the caller's async context. */
  readonly isHeldManually?: boolean;
  /** Resolves when the holder has released or lost the lease. */
  ended(): Promise<unknown>;
  /** Called before each periodic renewal. Most locks are released before the first one. */
  onRenewal?(): void;
  /** Asks the holder to stop, by reporting `loss` although the lease stays held. */
  interrupt(key: string, loss: Loss): void;
  /** Called once if the lease is lost while the holder has it. */
  onLost(key: string, loss: Loss): void;
}
