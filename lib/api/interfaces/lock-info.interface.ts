import type { InputOf } from './duration.interface.js';

/**
 * One of the callers that hold a lock. The readers in one process count as one holder.
 *
 * @publicApi
 */
export interface LockHolder {
  /** `host:pid:instance#counter`, or the whole value if the holder is another program. */
  readonly owner: string;
  /** The holder's `metadata` option; `undefined` if there is none, or the holder is another program. */
  readonly metadata: string | undefined;
  /** Milliseconds until this holder's lease ends; `Infinity` without an expiry. */
  readonly ttl: number;
}

/**
 * What `inspect()` and `list()` return, for operators. It may be stale by the time it arrives, so programs should not
 * base decisions on it.
 *
 * @publicApi
 */
export interface LockInfo {
  /** The key, without the module's prefix. */
  readonly key: string;
  /** Milliseconds until the last lease ends; `Infinity` if another program set the key without an expiry. */
  readonly ttl: number;
  /** The `owner` of the first holder. */
  readonly owner: string;
  /** The `metadata` of the first holder. */
  readonly metadata: string | undefined;
  /** How many callers may hold the lock at once; `Infinity` for readers. If they disagree, the smallest number. */
  readonly permits: number;
  /** All holders, sorted by `owner`: one, unless the lock was acquired with `permits` or `shared`. */
  readonly holders: readonly LockHolder[];
  /** Whether the holder has released the lock, and only `minHold` keeps the key locked. */
  readonly isReleased: boolean;
  /** Number of callers in this process that are waiting for the key. */
  readonly waiting: number;
  /** Number of processes in the key's queue, including this one. */
  readonly waitingProcesses: number;
  /**
   * The last fencing token that was reserved for this lock, which may be greater than the holder's. `undefined` if the
   * holder is another program.
   */
  readonly fencingToken: number | undefined;
  /**
   * When that token was reserved, in milliseconds since the epoch, by the Redis clock. The holder may have got the lock
   * later, from a caller in its own process. `undefined` if `fencingToken` is.
   */
  readonly since: number | undefined;
}

/**
 * Options of `list()`.
 *
 * @publicApi
 */
export interface ListOptions {
  /**
   * Lists only keys that begin with this string, after the module's prefix. It is not a pattern.
   *
   * Up to 512 bytes of UTF-8 without control characters
   * @default ''
   */
  prefix?: string;

  /**
   * The maximum number of locks to list.
   *
   * Integer, minimum: 1, maximum: 100_000
   * @default 1_000
   */
  limit?: number;
}

/**
 * `ListOptions` as `list()` takes them: `limit` may be a string.
 *
 * @publicApi
 */
export type ListOptionsInput = InputOf<ListOptions>;
