import type { Duration } from './duration.interface.js';

/**
 * What a release found in Redis: the holder's lock, which is free now (`released`), no lock (`expired`), or another
 * owner's lock (`stolen`).
 *
 * @publicApi
 */
export type ReleaseOutcome = 'released' | 'expired' | 'stolen';

/**
 * A lock that the caller holds.
 *
 * @publicApi
 */
export interface Lock extends AsyncDisposable {
  /** The key, without the module's prefix. With several keys, the first in sorted order. */
  readonly key: string;

  /** All keys as the call wrote them, sorted, without duplicates. */
  readonly keys: readonly string[];

  /**
   * A safe integer that grows with each holder of the key. It also grows after a restart or a failover, as long as the
   * servers' clocks agree. Store it with the data that the lock protects, and reject smaller tokens there: nothing else
   * stops a holder that was frozen for longer than its lease. For several keys it is the greatest of their tokens. It
   * has 16 digits, so it needs a `bigint` column.
   *
   * @see https://martin.kleppmann.com/2016/02/08/how-to-do-distributed-locking.html
   */
  readonly fencingToken: number;

  /**
   * Aborts with a `LockLostError` when the lock is or may be lost, or when `shutdownGrace` has elapsed. `lead()` also
   * aborts it to end a leadership.
   */
  readonly signal: AbortSignal;

  /** Whether the lock is still held, as far as this process knows. No command is sent. */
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
   * Starts a new lease now, as a renewal does. If Redis hangs while a shorter `ttl` is applied, the lock can be lost
   * before the call returns.
   *
   * @param ttl - the length of the lease as a `Duration`, from 100 to 2_147_483_647 milliseconds. Default: the lock's
   *   `ttl` option.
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
   * @throws {LockBackendError} when Redis did not reply. Redis may still execute the command, which moves `expiresAt`
   *   to at most `ttl` after the call. So check `isHeld`.
   * @throws {RedisLockOptionsError} when `ttl` is out of range, or for a lock that has several keys or holders, or is
   *   on a quorum. Also while an inner call shares the lock, or a transaction keeps it from an earlier call. The lock
   *   remains held.
   */
  handOff(ttl?: Duration): Promise<string>;

  /**
   * Releases the lock. Its key stays locked while an inner call shares it, or a transaction keeps it. Further calls
   * return the same outcome.
   *
   * @returns what the release found in Redis. A lost lock is an outcome, not an error.
   * @throws {LockBackendError} when Redis did not confirm the release. The release is retried in the background.
   */
  release(): Promise<ReleaseOutcome>;

  /** Releases the lock at the end of an `await using` block. A failed release is logged, not thrown. */
  [Symbol.asyncDispose](): Promise<void>;
}
