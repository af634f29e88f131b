import type { ReleaseOutcome } from '../../../api/interfaces/lock.interface.js';
import type { GiveUpStore } from './give-up-store.interface.js';
import type { RecordStore } from './record-store.interface.js';
import type { ServerChange } from './server-change.interface.js';
import type {
  AcquireOutcome,
  AcquireRequest,
  LeaseChange,
  QueueingRequest,
  ReleaseHints,
  RenewOutcome,
  RenewQuantumOutcome,
  RenewQuantumRequest,
  ReplaceOutcome,
  StoredLock,
} from './store-messages.interface.js';
export { StoreFailure, type StoreFailureInit } from './store-failure.js';
export * from './store-messages.interface.js';

/*
 * The terms of this file:
 *
 * - The queue of a key lists the processes that wait for it. A process is woken by a message, or it polls.
 * - A reservation keeps a free key for one process, until that process has had time to send an attempt.
 * - An offer is a value that a waiting process leaves with its queue entry. The store may put it into the key as soon
 *   as that is free. This is a grant. Its lease is short, and the next attempt of that process extends it.
 * - A quantum is the time, and the range of fencing tokens, within which a process passes a key among its own callers.
 */

/**
 * Pass this as `keepFor` to `release()` to let the key expire without waking any queued process. That gives programs
 * that do not use the queue a chance to get the key.
 */
export const SILENT_RELEASE_MS = 1;

/** Pass this as `lookaheadMs` to `renewQuantum()` to renew the lease even if other processes are waiting. */
export const IGNORE_WAITERS = -1;

/** A report from `exchangeReports()` is dropped this long after it was last sent. */
export const REPORT_KEPT_MS = 2_000;

/** Receives the wake-ups of this process. No method may throw. */
export interface WakeListener {
  /** The key may be free for this process, which should send an attempt. */
  onWake(key: string): void;
  /** Like `onWake()`, but the store has already written this process's value into the key. Not all stores do that. */
  onGranted?(key: string): void;
  /**
   * The key was force-released while it held `value`. Its holders' processes are notified, and others may be too.
   *
   * @param lastToken - if known, a fencing token that is at least that of each former holder, and below all later ones.
   */
  onForceReleased?(key: string, value: string, lastToken?: number): void;
  /** The subscription is open, so wake-ups arrive from now on. Wake-ups sent before this are lost. */
  onOpen(): void;
  /** No wake-ups arrive until the next `onOpen()`. With a `refusal`, the server forbids subscriptions for now. */
  onClosed(refusal?: Error): void;
  /**
   * Subscribing has failed several times, although Redis replies to commands. The store keeps trying, and does not call
   * this again before it has succeeded.
   */
  onTrouble?(error: Error): void;
}

/**
 * The last commands that an exiting process sends to one server. The event loop does not run again, so both methods are
 * synchronous. Neither throws.
 */
export interface ExitBatch {
  /** Writes the collected commands to the server's socket. */
  write(): void;
  /** Blocks until the server has executed the commands, but no longer than the command timeout after `write()`. */
  waitUntilExecuted(): void;
}

/**
 * Stores the locks: on one Redis, a Cluster, a quorum of servers, or in memory. Every store guarantees:
 *
 * - If it fails for any reason, its methods reject with a `StoreFailure`, and never with another error.
 * - Each method settles at most `commandTimeout` after its command was sent, as a `Stopwatch` counts. After a stall of
 *   the process behind Sentinel, a reply may also be held back until the master has been checked.
 * - A command only waits to be sent while the store connects, or behind a backlog that the server is working off. An
 *   attempt and `replace()` also wait out the grace period after a restart or a failover, and other commands may pass
 *   them then.
 * - As long as the connection lasts, commands for one key take effect in the order of the calls. But a renewal
 *   may pass a backlog, and a command that a Cluster redirects may be passed by later ones.
 */
export interface LockStore {
  /**
   * How long a command that is sent now may take before its outcome counts as unknown, in ms. Longer while the store
   * connects.
   */
  readonly commandTimeout: number;

  /**
   * Whether several callers may hold a key, if their values allow it: see `permitsOf()`. Methods that take a value then
   * only affect the holder with that value.
   */
  readonly isShareable?: boolean;

  /**
   * Whether each command takes effect when it is called, and its promise is settled by then. If time passes before the
   * reply is read, the store was not slow: the process was blocked, or a test has advanced its fake timers.
   */
  readonly isInstant?: boolean;

  /** True if the store retries failed releases itself, so the engine does not have to. */
  readonly repeatsReleases?: boolean;

  /** The records of jobs, on the same servers and connections as the locks. */
  readonly records: RecordStore;

  /** The notes of callers that gave up, on the same servers and connections as the locks. */
  readonly giveUps: GiveUpStore;

  /**
   * Acquires the key if it is free or already holds `value`. In both cases the lease lasts at least `ttl` from now,
   * with a new fencing token.
   */
  acquire(request: AcquireRequest): Promise<AcquireOutcome>;

  /**
   * Briefly reserves all `keys` for the caller with this `value`, or none of them. Resolves with `null` on success, and
   * otherwise with a key that is taken. Returns `undefined` if one command cannot reach all the keys.
   */
  reserve?(keys: readonly string[], value: string): Promise<string | null> | undefined;

  /**
   * Like `acquire()`, but joins the key's queue if the key is taken. Also succeeds if the key is reserved for this
   * process.
   */
  acquireOrQueue(request: QueueingRequest): Promise<AcquireOutcome>;

  /**
   * Lets this process go on passing the key among its callers: renews the lease for `ttl` and issues new fencing
   * tokens, unless another process waits for the key.
   */
  renewQuantum(request: RenewQuantumRequest): Promise<RenewQuantumOutcome>;

  /**
   * Removes this process from the key's queue. The next process in the queue then gets the key if it is free, is
   * reserved for this process, or was already handed to this process with `value`.
   */
  leaveQueue(key: string, value?: string): Promise<void>;

  /** Subscribes to wake-ups, once. Calls `onOpen()` when that is done. */
  subscribe(listener: WakeListener): void;

  /**
   * Calls the listener whenever the store is available again after its connection broke. By then it may be another
   * server, or one that has lost its data.
   */
  onReconnect?(listener: () => void): void;

  /**
   * Turns on grace periods, in which a new server lets no new caller in (see `ServerChange`). The store calls
   * `listener` when it connects to a server that has restarted, or has replaced the previous one. It does so before it
   * reads that server's first reply, and before it calls the `onReconnect()` listener.
   */
  onServerChange?(listener: (change: ServerChange) => void): void;

  /**
   * Milliseconds until the key's server ends its grace period after a restart or a failover. Negative after its end,
   * and if there was none.
   */
  graceEndsIn?(key: string): number;

  /**
   * Makes the lease last `ttl` ms from now, if the key holds `value`. A longer lease is only shortened if `shortens` is
   * true. Never creates a key.
   */
  renew(key: string, value: string, ttl: number, shortens?: boolean): Promise<RenewOutcome>;

  /**
   * Announces that a lease has this `ttl`, or is about to get it. Resolves once the connection runs no command that
   * could delay its renewals for too long. Returns `undefined` if the store sends no such commands. Never rejects.
   */
  makeRoomFor?(ttl: number): Promise<void> | undefined;

  /**
   * Replaces `from` with `value` in the key. It also succeeds if the key holds `value` already, so it may be repeated
   * after an unknown outcome. Without this method, no lock can be handed off.
   */
  replace?(key: string, from: string, value: string, change: LeaseChange): Promise<ReplaceOutcome>;

  /**
   * Releases the key if it holds `value`. It goes to the process that has waited longest, or else to the next to ask.
   *
   * @param keepFor If above 0, the key expires after this many milliseconds instead, and the first waiting process is
   * woken to learn that. The exception is `SILENT_RELEASE_MS`, which wakes nobody.
   */
  release(key: string, value: string, keepFor: number, hints?: ReleaseHints): Promise<ReleaseOutcome>;

  /**
   * Publishes this process's report for deadlock detection, in place of its previous one. An empty `text` removes the
   * report. Resolves with the other processes' reports, by process ID. Any of them may be outdated or missing.
   *
   * @param processId - must not contain a space.
   */
  exchangeReports(processId: string, text: string): Promise<ReadonlyMap<string, string>>;

  /** Reads the lock on `key`. Resolves with `null` if the key is free. */
  inspect(key: string): Promise<StoredLock | null>;

  /**
   * Rejects if quorum servers cannot grant locks because they are in quarantine after losing their data. A plain read
   * would not reveal that. Changes no lock. Only a quorum and its servers implement this.
   */
  checkQuarantine?(): Promise<void>;

  /**
   * Rejects if a server has been refusing locks or unreachable, and still is. A command is only sent to recheck a
   * server that has refused locks. A quorum only rejects if the working servers are not a majority.
   */
  checkGrants?(): Promise<void>;

  /** Reads several keys; `null` for those that are free or hold data that is not a lock. */
  inspectAll(keys: readonly string[]): Promise<readonly (StoredLock | null)[]>;

  /**
   * Finds the keys that begin with `prefix`, in batches. A key may appear twice, and one that is added or removed
   * meanwhile may be missed.
   */
  scan(prefix: string): AsyncGenerator<readonly string[], void, undefined>;

  /**
   * Removes the key, or with a `value` only if it holds that value. Resolves with whether it did. On a quorum, later
   * commands may overtake this one.
   */
  forceRelease(key: string, value?: string): Promise<boolean>;

  /** Starts to connect, if necessary. Does not wait or throw: the other methods report failures. */
  open(): void;

  /**
   * Called when the process exits. Collects the unsent commands and all later ones into one batch per connected server.
   * A store whose data dies with the process does not need this method.
   */
  beginExit?(): readonly ExitBatch[];

  /** Sends the backlog, waits for the replies, and closes the connections of the store. Never rejects. */
  close(): Promise<void>;
}
