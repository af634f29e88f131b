import type { ReleaseOutcome } from '../../interfaces/lock.interface.js';
import type { RecordStore } from './record-store.interface.js';
import type {
  AcquireOutcome,
  AcquireRequest,
  Grant,
  IdentifyRequest,
  QueueingRequest,
  QuorumMember,
  RenewOutcome,
  RenewQuantumOutcome,
  RenewQuantumRequest,
  ReplaceOutcome,
  StoredLock,
} from './store-messages.interface.js';
export { StoreFailure, type StoreFailureInit } from './store-failure.js';
export * from './store-messages.interface.js';

/** As the `keepFor` of a release: the key expires at once, and no waiting process is woken. */
export const SILENT_RELEASE_MS = 1;

/** As the `lookaheadMs` of `renewQuantum()`: the lease is renewed even if other processes wait. */
export const IGNORE_WAITERS = -1;

/** Receives the wake-ups of this process. No method may throw. */
export interface WakeListener {
  /** The key may be free for this process, which should ask for it. */
  onWake(key: string): void;
  /** This process has got the key. Only stores that use offers call it. */
  onGranted?(granted: Grant): void;
  /** `forceRelease()` has taken the lock away from the holders with this value. Called at least in their processes. */
  onForceReleased?(key: string, value: string): void;
  /** Wake-ups arrive from now on. Earlier ones are lost. */
  onOpen(): void;
  /** No wake-ups arrive from now on: for a while, or for good if the server forbids subscriptions (`refusal`). */
  onClosed(refusal?: Error): void;
  /**
   * Subscribing has failed several times, although Redis answers commands. The store keeps trying. Called once until it
   * succeeds.
   */
  onTrouble?(error: Error): void;
}

/**
 * Stores the locks. If the store does not work, every method rejects with a `StoreFailure`, and never with another
 * error. Each method settles at most `commandTimeout` after its command was sent. A command only waits to be sent while
 * the store connects, or answers other commands. As long as the connection lasts, commands for one key take effect in
 * the order of the calls.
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

  /** Whether the store repeats a release that failed. */
  readonly repeatsReleases?: boolean;

  /** The records of jobs, on the same servers and connections as the locks. */
  readonly records: RecordStore;

  /**
   * Takes the key if it is free or already holds `value`. In both cases the lease lasts at least `ttl` from now, with a new
   * fencing token.
   */
  acquire(request: AcquireRequest): Promise<AcquireOutcome>;

  /**
   * Reserves all `keys` for a caller with this `value`, for a moment, or none of them. Resolves with one that is taken, or
   * with `null`. Returns `undefined` if one command cannot reserve them.
   */
  reserve?(keys: readonly string[], value: string): Promise<string | null> | undefined;

  /**
   * As `acquire()`, for a process that waits. It also gets a key that is reserved for it. If the key is taken, the
   * process joins the queue.
   */
  acquireOrQueue(request: QueueingRequest): Promise<AcquireOutcome>;

  /** Asks whether another process waits for the key. If none does, the lease lasts `ttl` from now. */
  renewQuantum(request: RenewQuantumRequest): Promise<RenewQuantumOutcome>;

  /**
   * Removes this process from the queue of the key. If the key is free, reserved for this process, or holds the `value`
   * that it offered, the next process gets it.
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
   * Lets the lease last `ttl` milliseconds from now if the key holds `value`. Only makes it shorter if `shortens` is
   * true. Never creates a key.
   */
  renew(key: string, value: string, ttl: number, shortens?: boolean): Promise<RenewOutcome>;

  /**
   * Replaces `from` with `value` in the key, also if it holds `value` already. So it may be repeated after an unknown
   * outcome. The lease lasts at least `ttl` milliseconds from now; a negative `ttl` shortens it by that much. Without this
   * method, no lock can be handed off.
   */
  replace?(key: string, from: string, value: string, ttl: number): Promise<ReplaceOutcome>;

  /**
   * Releases the key if it holds `value`. The process that has waited longest gets it, or the next one that asks. With
   * `keepFor` > 0, the key expires after that many milliseconds instead, and that process is woken to learn it.
   * The exception is `SILENT_RELEASE_MS`, which wakes nobody.
   *
   * `heldFor`: how long the next turn will probably last, in ms; default: 0. A process that polls keeps its place if it
   * asks within that time.
   */
  release(key: string, value: string, keepFor: number, heldFor?: number): Promise<ReleaseOutcome>;

  /** Reads the key. */
  inspect(key: string): Promise<StoredLock | null>;

  /** Reads several keys; `null` for those that are free or hold data that is not a lock. */
  inspectAll(keys: readonly string[]): Promise<readonly (StoredLock | null)[]>;

  /**
   * Finds the keys that begin with `prefix`, some at a time, and perhaps twice. It may miss keys that are added or removed
   * meanwhile.
   */
  scan(prefix: string): AsyncGenerator<readonly string[], void, undefined>;

  /**
   * Removes the key, whoever holds it, or only if it holds the `value`. Returns whether there was one. On a quorum, later
   * commands may overtake it.
   */
  forceRelease(key: string, value?: string): Promise<boolean>;

  /**
   * Asks a server of a quorum for its name. Returns `null` if it has none: then it grants nothing. A server without a
   * name takes the one that is passed, and grants nothing for `closedFor` milliseconds. It remembers the greatest
   * `longestTtl` that was passed.
   */
  identify?(introduction: IdentifyRequest): Promise<QuorumMember | null>;

  /** Starts to connect, if necessary. Does not wait or throw: the other methods report failures. */
  open(): void;

  /**
   * Sends at once what `send` asks for, and what still waits: the process ends after this turn of the event loop. A store
   * without this method keeps nothing after its process.
   */
  flushOnExit?(send: () => void): void;

  /**
   * Sends the commands that still wait, receives their answers, and closes the connections of the store. Never rejects.
   */
  close(): Promise<void>;
}
