import type { Duration } from './duration.interface.js';

/**
 * What a release found in Redis: the holder's lock, which is free now (`released`), no lock (`expired`), or another
 * owner's lock (`stolen`).
 *
 * @publicApi
 */
export type ReleaseOutcome = 'released' | 'expired' | 'stolen';

/**
 * A lock that the caller holds. Renewals do not change the object.
 *
 * @publicApi
 */
export interface Lock extends AsyncDisposable {
  /** The key, without the module's prefix. With several keys, the first in sorted order. */
  readonly key: string;

  /** All keys as the call wrote them, sorted, without duplicates. */
  readonly keys: readonly string[];

  /**
   * A safe integer that grows with each holder of the key. It also grows when a lease expires, and when Redis restarts
   * without its data or fails over, as long as the servers' clocks agree. Store it with the data that the lock
   * protects, and reject smaller tokens there: nothing else stops a holder that was frozen for longer than its lease.
   * For several keys it is the greatest of their tokens. It has 16 digits, so it needs a `bigint` column.
   *
   * @see https://martin.kleppmann.com/2016/02/08/how-to-do-distributed-locking.html
   */
  readonly fencingToken: number;

  /**
   * Aborts when the lock is or may be lost: another caller could hold it now. It also aborts when a shutdown's
   * grace period is over. The reason is a `LockLostError`. In `lead()`, it also aborts when the app begins to shut down,
   * or the `signal` option aborts.
   */
  readonly signal: AbortSignal;

  /**
   * Whether the lock is still held, by this process's monotonic clock. No command is sent. `false` after a loss or a
   * release.
   */
  readonly isHeld: boolean;

  /** When the lease ends, in milliseconds since the epoch. Each renewal moves it. */
  readonly expiresAt: number;

  /** Milliseconds that the caller waited for the lock. */
  readonly waitedMs: number;

  /** When the caller got the lock, in milliseconds since the epoch. */
  readonly acquiredAt: number;

  /** Whether the lock was continued from its `ticket`, meaning that nobody held the key in between. */
  readonly isContinued: boolean;

  /**
   * Starts a new lease now, as a renewal does. A shorter `ttl` takes two commands, and applies as soon as Redis has
   * confirmed the first. If Redis then hangs for that long, the lock is lost, possibly before the call returns.
   *
   * @param ttl - the length of the lease as a `Duration`, from 100 to 2_147_483_647 milliseconds. Default: the lock's
   *   `ttl` option.
   * @returns when Redis has confirmed it.
   * @throws {LockLostError} when the lock is no longer held.
   * @throws {LockBackendError} when Redis did not reply. The lock is still held until `expiresAt`, and keeps its
   *   previous `ttl`.
   * @throws {RedisLockOptionsError} when `ttl` is out of range.
   */
  extend(ttl?: Duration): Promise<void>;

  /**
   * Hands the lock off to a caller in any process, which passes the result as its `ticket` option. The lock is no
   * longer held here. Its key stays locked until that caller continues the lock, for up to `ttl`.
   *
   * @param ttl - the maximum time that the key stays locked, as a `Duration`. Default: the lock's `ttl` option.
   * @returns the ticket, a string without spaces. Anyone with it can continue the lock, so treat it like a password.
   * @throws {LockLostError} when the lock is no longer held.
   * @throws {LockBackendError} when Redis did not reply. Redis may still execute the command, so the lock is only held
   *   until `expiresAt`, which is at most `ttl` after the call. It is then lost, unless Redis has confirmed a renewal.
   *   With a short `ttl`, that may happen before the call rejects, so check `isHeld`.
   * @throws {RedisLockOptionsError} when `ttl` is out of range, or for a lock that has several keys or holders, or is
   *   on a quorum. Also while an inner call shares the lock with `reentry: 'share'`. The lock remains held.
   */
  handOff(ttl?: Duration): Promise<string>;

  /**
   * Releases the lock. Further calls return the same outcome and send nothing.
   *
   * @returns what the release found in Redis. A lost lock is an outcome, not an error.
   * @throws {LockBackendError} when Redis did not confirm the release within a second, or at once if the connection is
   *   known to be down. The release is retried in the background, and the lease expires anyway at `expiresAt`.
   */
  release(): Promise<ReleaseOutcome>;

  /**
   * Releases the lock at the end of an `await using` block. A release that Redis did not confirm is logged and not
   * thrown, so that it does not hide an error from the block.
   */
  [Symbol.asyncDispose](): Promise<void>;
}
