import type { AbortSignalLike } from '../../../util/cancellation-token.js';
import type { Stopwatch } from '../../../util/time/stopwatch.js';
import type { HandOver } from '../context/lock-monitor.interface.js';
import type { Lease } from '../lease/lease.js';
import type { CleanupTask } from '../store/cleaner.js';
import type { AcquireOutcome } from '../store/lock-store.interface.js';

/** Turns an acquired lease into the caller's result, such as a lock handle. `heldAt` is by `Clock.now()`. */
export type Hold<T> = (lease: Lease, fencingToken: number, heldAt: number, handOver: HandOver) => T;

export interface WaitOptions {
  readonly ttl: number;
  readonly renew: boolean;
  /** How long to wait for the lock, in ms from the start of the call. With 0, the caller tries once. */
  readonly wait: number;
  /** Milliseconds to wait while the store fails, at most `wait`. */
  readonly backendWait: number;
  readonly signal: AbortSignalLike | undefined;
  readonly metadata: string | undefined;
  /** How many callers may hold the key at once, this one included; `READERS` for a reader. */
  readonly permits: number;
  /**
   * Whether the store may lose the lock early: see ../store/forgettable.ts. Apps cannot set it. This flag is stored in
   * the lock's value, so also set `metadata`, which keeps callers from sharing a value. Default: `false`.
   */
  readonly isForgettable?: boolean;
  /** How long the key stays taken after the caller has acquired it. Default: 0. */
  readonly minHold?: number;
  /**
   * Whether the caller routinely gives up, like a job whose previous run is still going. Giving up then does not count
   * as a sign of a stuck lock. Apps cannot set it. Default: `false`.
   */
  readonly expectsRefusal?: boolean;
  /**
   * When the call began, by `steadyNow()`. Set if the call acquires its keys in several steps, so that each step is
   * queued by the age of the whole call.
   */
  readonly calledAt?: number;
  /**
   * True if the caller already had this key, but released it unused because Redis failed for another of its keys. The
   * caller gets its place in the queue back, even ahead of the first waiter.
   */
  readonly isReturning?: boolean;
  /** The name of the lock in metrics and traces. */
  readonly label?: string | undefined;
  /** Set if the call serves a client's request. A shutdown limits the wait of such a call. */
  readonly client?: Client | undefined;
  /** Set if the caller is a listener that waits without a time limit. */
  readonly listener?: WaitingListener | undefined;
  /**
   * True for a job from a queue such as BullMQ. `maxWaiters` does not apply to it, because the worker already limits
   * how many jobs wait. A shutdown ends its wait.
   */
  readonly isQueueJob?: boolean | undefined;
}

export interface WaitingListener {
  /** Class and method, for the log. */
  readonly target: string | undefined;
  /**
   * Called when the queue for `key` has not moved for `stalledMs`. Returns the error with which to reject the listener,
   * or `undefined` if it may go on waiting.
   */
  refusalAfter(stalledMs: number, key: string): Error | undefined;
}

/**
 * - `holds a lock`: the request is in the middle of its work.
 * - `stays connected`: the server only closes after its response.
 * - `is cut off soon`: the transport may close before the shutdown's grace period is over, so a late response would be
 *   lost.
 */
export type Client = 'holds a lock' | 'stays connected' | 'is cut off soon';

/** A caller's request for one key. */
export interface WaitRequest<T = unknown> {
  readonly key: string;
  readonly options: WaitOptions;
  /** When the call began, by `steadyNow()`. */
  readonly requestedAt: number;
  /** Times the whole call, if this request is only one of its steps, such as one key of several. */
  readonly stopwatch?: Stopwatch;
  /** True if the caller can take over another local caller's lease. Requires one key, auto-renewal and no metadata. */
  readonly isTransferable: boolean;
  /** True if the caller gives up on a taken key even though it has time left. `wait: 0` always implies this. */
  readonly triesOnce?: boolean | undefined;
  /**
   * True if a multi-key call is past its first round, and has already taken `commandTimeout` or longer. The caller then
   * gives up when its `wait` ends, even if a reply from Redis is still to come.
   */
  readonly isRetry?: boolean;
  /** True if an earlier round of a multi-key acquisition found this key taken. */
  readonly foundTaken?: boolean | undefined;
  /** The value under which a multi-key caller has reserved the key, and now acquires it. Default: a new value. */
  readonly value?: string | undefined;
  /**
   * Sends an attempt with the caller's hand-off ticket, or for the key that it has reserved. May be repeated with the
   * same `value`.
   */
  readonly redeem?: ((value: string) => Promise<AcquireOutcome>) | undefined;
  /** The hand-off ticket that the caller redeems. If the caller gives up, the ticket is written back into the key. */
  readonly ticketToRestore?: CleanupTask['ticketToRestore'];
  readonly hold: Hold<T>;
}

/** True if a lock value that was generated for one request may also be used for the other. */
export function canShareValue(one: WaitRequest, other: WaitRequest): boolean {
  if (one === other) return true;
  return one.isTransferable && other.isTransferable && one.options.permits === other.options.permits;
}
