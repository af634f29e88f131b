import type { Duration, InputOf } from './duration.interface.js';

/**
 * Options for acquiring and holding a lock. Use `LockOptionsInput` instead if a value is a string, as in `ttl: '30s'`.
 *
 * An omitted option falls back to the module's `defaults`, and then to its own default. Times are whole milliseconds,
 * up to 2_147_483_647 (24 days).
 *
 * @publicApi
 */
export interface LockOptions {
  /**
   * The length of the lease, which is how long a dead process blocks the others. It does not limit the work, because
   * the lease is renewed.
   *
   * Milliseconds, minimum: 100
   * @default 30_000
   */
  ttl?: number;

  /**
   * How long to wait for a lock that is already held. After that, the caller gets a `LockNotAcquiredError`. `0` tries
   * once, and `Infinity` waits forever. A listener, such as an `@OnEvent()` method, has no limit unless its decorator
   * sets `wait` or `onBusy`.
   *
   * Every caller gets one complete attempt, so the call can take longer while Redis hangs, or for 2 s after a restart
   * or a failover. For a strict limit, call `withLock()` with a new `signal: AbortSignal.timeout(ms)` each time.
   *
   * If a wake-up is lost, the caller finds the free lock within 2 s, or within 25 s if `wait` is above a minute.
   *
   * Milliseconds, minimum: 0, or `Infinity`
   * @default 10_000
   */
  wait?: number;

  /**
   * How long to keep trying while Redis is failing. After that, the caller gets a `LockBackendError`. `0` gives up at
   * the first failure.
   *
   * This time is capped at `wait`. To survive an outage, set both options at least 4 s above its length, which leaves
   * time to reconnect.
   *
   * For a listener, only `wait` limits this time, unless its decorator sets `backendWait` or `onBackendError`.
   *
   * Milliseconds, minimum: 0, or `Infinity`
   * @default 2_000
   */
  backendWait?: number;

  /**
   * Cancels the wait, and the call rejects with the signal's reason. The signal has no effect once the lock is held.
   * A decorator uses the same signal for all calls, so every call fails after it has aborted.
   *
   * @default none
   */
  signal?: AbortSignal;

  /**
   * Whether the lease is renewed, every third of `ttl`. With `false`, the lock is lost after `ttl` unless the holder
   * calls `lock.extend()`. To keep a key locked for a fixed time, use `minHold`.
   *
   * @default true
   */
  renew?: boolean;

  /**
   * A time limit for the work. When it is reached, `lock.signal` aborts with a `LockLostError`, and the lease is no
   * longer renewed. **The work has to stop on that signal,** or it overlaps with the next holder.
   *
   * Milliseconds, minimum: 1
   * @default no limit
   * @see `docs/recipes/limited-work.md`
   */
  maxHold?: number;

  /**
   * Keeps the key locked for at least this long after it was acquired, even if the work ends earlier or the app shuts
   * down. If the process dies during the work, the lock only lasts for its `ttl`. For scheduled jobs, use
   * `@OnOneReplica()` instead.
   *
   * Milliseconds, minimum: 0
   * @default 0
   */
  minHold?: number;

  /**
   * What happens if the caller already holds the key, through `withLock()` or `@WithLock()`:
   *
   * - `'fail'`: throw a `LockReentryError` at once.
   * - `'share'`: use the same lock, which has to cover all keys of the inner call. Inner calls take turns, within
   *   `wait`. A reader cannot become a writer this way.
   * - `'wait'`: wait like any other caller. Use this for work that the holder does not await. The call also waits for a
   *   surrounding transaction that keeps the key, unless it is given that transaction.
   *
   * @default 'fail'
   * @see `docs/decorator-reference.md#calls-that-share-a-lock`
   * @see `docs/decorator-reference.md#queues-and-pools`
   */
  reentry?: 'fail' | 'share' | 'wait';

  /**
   * What `withLock()` and `@WithLock()` wait for before they return:
   *
   * - `'confirmed'`: Redis has confirmed the release.
   * - `'sent'`: the release is sent, which saves a round trip.
   *
   * With `'sent'`, a client can get its response before the lock is free, and then a 409 from a replica that uses
   * `wait: 0`.
   *
   * `lock.release()`, `await using` and methods with `onLost: 'reject'` always wait for the confirmation.
   *
   * @default 'confirmed'
   */
  release?: 'confirmed' | 'sent';

  /**
   * A note for operators, such as a request ID. `inspect()`, `list()` and the dashboard show it.
   *
   * Up to 256 characters (UTF-16 code units), without control characters
   * @default none
   */
  metadata?: string;

  /**
   * The name of the lock in metrics, traces and events. Each label is a time series, so name a kind of lock, such as
   * `order`, and not a single key.
   *
   * 1 to 256 characters (UTF-16 code units), without control characters
   * @default none; in `@WithLock()`, its template, or the class and method if the key is a function
   */
  label?: string;

  /**
   * How many callers may hold the lock at the same time, across all processes.
   *
   * If callers pass different numbers, the smallest among the current holders applies. Such a lock has exactly one key,
   * and does not work on a quorum.
   *
   * An integer from 1 to 250
   * @default 1
   */
  permits?: number;

  /**
   * Whether the caller is a reader. Any number of readers hold the lock together. A caller without this option is a
   * writer, and holds the lock exclusively.
   *
   * Later readers wait behind a writer. A reader's lock has exactly one key, and does not work on a quorum.
   *
   * @default false
   */
  shared?: boolean;

  /**
   * A ticket from `lock.handOff()`, which lets the caller continue that lock.
   *
   * With a ticket that is expired, already used or invalid, the caller waits like any other. `lock.isContinued` says
   * which happened.
   *
   * @default none
   * @see `docs/recipes/lock-for-a-worker.md`
   */
  ticket?: string;

  /**
   * A database transaction that the call cannot see by itself, as your library's object: an `EntityManager`, a `tx`, a
   * session or a client. If the work runs a query in it, the key stays locked until it ends.
   *
   * `false` says that this lock protects no transaction's data. The key is then released when the call ends, the lock
   * may come after a transaction's snapshot, and a transaction still commits after the lock was lost.
   *
   * @default the transactions around the call, and among a locked method's arguments
   * @see `docs/transactions.md#the-transaction-option`
   */
  transaction?: object | false;
}

/**
 * Options of `lead()`. Other lock options have no effect, not even in the module's `defaults`.
 *
 * @publicApi
 */
export interface LeadOptions extends Pick<LockOptions, 'ttl' | 'label' | 'metadata'> {
  /**
   * Ends the leadership: `lock.signal` aborts with the same reason, and `lead()` resolves when the leader's function
   * has ended.
   *
   * @default none: only a shutdown ends it
   */
  signal?: AbortSignal;
}

/**
 * `LockOptions` as calls take them: times may be durations such as `'30s'`, and counts and booleans may be strings.
 *
 * @typeParam Time - what is accepted as a time.
 * @publicApi
 */
export type LockOptionsInput<Time = Duration> = InputOf<LockOptions, Time>;

/**
 * `LeadOptions` as `lead()` takes them: `ttl` may be a duration such as `'30s'`.
 *
 * @publicApi
 */
export type LeadOptionsInput = InputOf<LeadOptions>;
