import type { LockBackendError } from '../../../api/errors/lock-backend.error.js';
import type { LockLostError } from '../../../api/errors/lock-lost.error.js';
import { unboundMethodError } from '../../../api/errors/misuse.js';
import { setPrintedFields } from '../../../api/errors/printed-fields.js';
import type { Lock, ReleaseOutcome } from '../../../api/interfaces/lock.interface.js';
import { Claim } from './claim.js';
import { HeldLock, RELEASED_LOCALLY } from './held-lock.js';
import type { HoldOptions } from './hold-options.interface.js';
import { severalKeysError } from './ticket.js';

/** The options that may differ between the handles of one lock. */
export type HandleOptions = Pick<HoldOptions, 'release' | 'origin' | 'isManual' | 'isPart'>;

/** What a caller sees of its own acquisition. */
type Acquisition = Pick<Lock, 'keys' | 'waitedMs' | 'acquiredAt'>;

type Facts = keyof Acquisition | 'fencingToken' | 'target' | 'owner' | 'context' | 'locks' | 'has';
type Status = 'isHeld' | 'loss' | 'signal' | 'expiresAt';
type Actions = 'stop' | 'onMaxHold' | 'applyMinHold' | 'cancelMinHold' | 'handOff' | 'release';
type Handles = 'addHandle' | 'watchForDrop' | 'onDropped';

/** What a handle stands for: a `HeldLock`, or several that are joined. */
export interface LockState extends Pick<HeldLock, Facts | Status | Actions | Handles> {
  /** For a joined lock, the call's right to use each of its parts. */
  readonly claims?: readonly Claim[];
  claimOn?(key: string): Claim | undefined;
}

/** The part of a handle that outlives it, so that it can be released for a caller that has dropped it. */
interface DroppedHandle {
  readonly lock: LockState;
  readonly origin: HoldOptions['origin'];
  readonly claim: Claim | undefined;
}

/** Notifies a lock when one of its handles is garbage-collected without a release. */
const dropRegistry = new FinalizationRegistry<DroppedHandle>(({ lock, origin, claim }) => {
  if (lock.isHeld) lock.context.log.dropped(lock.keys[0] as string, origin?.location);
  claim?.leave();
  lock.onDropped();
});

/**
 * The `Lock` object that a caller gets. Nested calls may have further handles on the same lock. Each handle is
 * released once, and repeated calls of `release()` return the same outcome.
 *
 * The interface `Lock` documents the public members.
 */
export class LockHandle implements Lock {
  static {
    setPrintedFields('Lock', this.prototype, ({ keys, isReleased, isHeld, fencingToken, acquiredAt, expiresAt }) => {
      const unreleasedState = isHeld ? 'held' : 'lost';
      const state = isReleased ? 'released' : unreleasedState;
      return { keys, state, fencingToken, acquiredAt, expiresAt };
    });
  }

  /** True if the lock was taken over from another caller, with a ticket from `handOff()`. */
  readonly isContinued: boolean;

  readonly #lock: LockState;
  /** Performance: most locks are never shared, so this is created on first use. */
  #claim: Claim | undefined;
  #acquisition: Acquisition;
  readonly #releaseMode: HoldOptions['release'];
  /** Where the lock was acquired. Only set if the caller has to release the lock itself. */
  readonly #origin: HoldOptions['origin'];
  #isManual = false;
  #isWatchedForDrop = false;
  /** The outcome of the release. It is `undefined` until this handle is released or handed off. */
  #outcome: Promise<ReleaseOutcome> | undefined;

  /**
   * @param start - for a new lock, whether it was acquired or continued from a ticket. For a further handle on an
   *   existing lock, that handle's right to use the key.
   */
  constructor(
    lock: LockState,
    { release, origin, isManual, isPart }: HandleOptions,
    start: 'acquired' | 'continued' | Claim = 'acquired',
  ) {
    this.isContinued = start === 'continued';
    this.#lock = lock;
    this.#claim = typeof start === 'string' ? undefined : start;
    this.#acquisition = lock;
    this.#releaseMode = release;
    this.#origin = origin;

    lock.addHandle();
    if (origin !== undefined) lock.watchForDrop(this);
    if (isManual === true && isPart !== true) this.markAsManual();
  }

  /** Records that the caller has this lock from `acquire()`, so that the refusals of other callers can say so. */
  markAsManual(): void {
    this.#isManual = true;
    for (const lock of this.locks) lock.countManualHandles(1);
  }

  /**
   * Overrides the public `keys`, `waitedMs` and `acquiredAt`. They have to describe the caller's own call, even if its
   * lock comes from an outer call or a transaction, or includes keys that it did not ask for.
   */
  describeAs({ keys, waitedMs, acquiredAt }: Acquisition): this {
    this.#acquisition = { keys: Object.isFrozen(keys) ? keys : Object.freeze([...keys]), waitedMs, acquiredAt };
    return this;
  }

  /** One for each key that the caller has, in each spelling. */
  get locks(): readonly HeldLock[] {
    return this.#lock.locks;
  }

  /** The call's rights to use those locks, which it can lend to inner calls. */
  get claims(): readonly Claim[] {
    if (this.#lock.claims !== undefined) return this.#lock.claims;

    const lock = this.#lock as HeldLock;
    return [(this.#claim ??= new Claim(lock, lock.permits))];
  }

  claimOn(key: string): Claim | undefined {
    if (this.#lock.claimOn !== undefined) return this.#lock.claimOn(key);
    return this.has(key) ? this.claims[0] : undefined;
  }

  get key(): string {
    return this.keys[0] as string;
  }

  get keys(): readonly string[] {
    return this.#acquisition.keys;
  }

  /** Whether the caller has the key, in any spelling. */
  has(key: string): boolean {
    return this.#lock.has(key);
  }

  get fencingToken(): number {
    return (this.#claim ?? this.#lock).fencingToken;
  }

  get signal(): AbortSignal {
    return this.#lock.signal;
  }

  get isHeld(): boolean {
    return this.hasKeys && this.#lock.loss === undefined;
  }

  /** Like `isHeld`, but stays true after a shutdown has interrupted the holder, whose work still keeps others out. */
  get hasKeys(): boolean {
    return this.#outcome === undefined && this.#lock.isHeld;
  }

  get expiresAt(): number {
    return this.#lock.expiresAt;
  }

  get waitedMs(): number {
    return this.#acquisition.waitedMs;
  }

  get acquiredAt(): number {
    return this.#acquisition.acquiredAt;
  }

  get releaseMode(): HoldOptions['release'] {
    return this.#releaseMode;
  }

  /** The decorated method that runs under the lock, if there is one. */
  get target(): string | undefined {
    return this.#lock.target;
  }

  get owner(): string {
    return this.#lock.owner;
  }

  /** Identifies the engine that acquired the lock. */
  get engineId(): object {
    return this.#lock.context.engineId;
  }

  get isReleased(): boolean {
    return this.#outcome !== undefined;
  }

  /** Why the lock was lost, if it was. */
  get loss(): LockLostError | undefined {
    return this.#lock.loss;
  }

  /** Aborts the signal of all handles with `reason`, so that their holders finish. The lock is still held. */
  stop(reason: unknown): void {
    this.#lock.stop(reason);
  }

  /** Marks the lock as lost for all its handles, as if its `maxHold` had run out. */
  onMaxHold(maxHold: number): void {
    if (this.hasKeys) this.#lock.onMaxHold(maxHold);
  }

  /** Starts watching this handle, to notify the lock if the handle is garbage-collected without a release. */
  watchForDrop(): void {
    this.#isWatchedForDrop = !this.isReleased;
    if (!this.#isWatchedForDrop) return;

    dropRegistry.register(this, { lock: this.#lock, origin: this.#origin, claim: this.#claim }, this);
  }

  /** Gives up a part of a lock whose handle was garbage-collected without a release. */
  drop(): void {
    if (this.isReleased) return;

    this.#claim?.leave();
    this.#lock.onDropped();
  }

  /** Keeps the key taken for at least this long from now, even if the lock is released. */
  applyMinHold(minHold: number): void {
    this.#lock.applyMinHold(minHold);
  }

  /** Cancels `minHold`, unless nested calls share the lock. Use it when no work has run under the lock. */
  cancelMinHold(): void {
    this.#lock.cancelMinHold();
  }

  extend(ttl?: number | string): Promise<void> {
    LockHandle.#assertBound(this, 'extend');
    return HeldLock.extend(this.locks, this, ttl);
  }

  async handOff(ttl?: number | string): Promise<string> {
    LockHandle.#assertBound(this, 'handOff');
    if (this.keys.length > 1) throw severalKeysError();
    const ticket = await this.#lock.handOff(this, ttl);

    if (!this.isReleased) this.#claim?.leave();
    this.#outcome ??= Promise.resolve('released');
    if (this.#isWatchedForDrop) dropRegistry.unregister(this);
    return ticket;
  }

  release(): Promise<ReleaseOutcome> {
    LockHandle.#assertBound(this, 'release');

    if (this.#outcome !== undefined) return this.#outcome;

    this.#claim?.leave();
    if (this.#isManual) for (const lock of this.locks) lock.countManualHandles(-1);
    if (this.#isWatchedForDrop) dropRegistry.unregister(this);
    return (this.#outcome ??= this.#lock.release());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release().then(
      () => undefined,
      (error: unknown) => {
        const { key } = error as Partial<LockBackendError>;
        this.#lock.context.log.releaseUnconfirmed(key ?? this.key, error);
      },
    );
  }

  /** Releases the lock after the holder's work. Never rejects. Returns `undefined` if there is nothing to wait for. */
  releaseAfterCall(): Promise<void> | undefined {
    // Performance: if the lease went to another local caller, return no promise, which saves an `await`.
    if (!this.isReleased) {
      const outcome = this.release();
      if (outcome === RELEASED_LOCALLY) return undefined;
    }

    // The release has already been started. `asyncDispose` only waits for it, and logs a failure.
    const released = this[Symbol.asyncDispose]();
    if (this.#releaseMode !== 'sent') return released;
    return this.#lock.context.releaser.tryTrackInBackground(released) ? undefined : released;
  }

  /** @throws {RedisLockOptionsError} if the method was detached from its lock, as in `const { release } = lock`. */
  static #assertBound(self: object | undefined, method: string): void {
    if (self === undefined || !(#lock in self)) throw unboundMethodError('Lock', method, 'lock');
  }
}
