import { noteFullReason } from '../../../api/errors/full-message.js';
import { LockLostError } from '../../../api/errors/lock-lost.error.js';
import type { Lock, ReleaseOutcome } from '../../../api/interfaces/lock.interface.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import type { HandOver } from '../context/lock-monitor.interface.js';
import type { HeldLease, LeaseHolder, Loss } from '../lease/lease.interface.js';
import { lossOf } from '../lease/renewal-tracker.js';
import { parseOwner } from '../lease/value-generator.js';
import { permitsOf, READERS } from '../store/permits.js';
import type { StoreFailure } from '../store/store-failure.js';
import { extendLeases, holderError, renewOrRestore } from './extension.js';
import type { HoldOptions, LeaseTerms } from './hold-options.interface.js';
import { HoldReport, type ReportedLock } from './hold-report.js';
import { HoldTimer, type HoldStart } from './hold-timer.js';
import { checkTtl } from './lock-checks.js';
import { LockSignal } from './lock-signal.js';
import { checkHandOff, sharedWithInnerCallError, ticketFor } from './ticket.js';

/** The result of a release that sends no command, because other callers in this process still use its leases. */
export const RELEASED_LOCALLY = Promise.resolve<ReleaseOutcome>('released');

/** A lock handle that the app must release itself, so it may be garbage-collected without a release. */
export interface DroppableHandle {
  readonly isReleased: boolean;
  watchForDrop(): void;
}

export interface LockWatcher {
  /** The lock is lost, or its holders were asked to stop. May be called more than once. */
  onTrouble(lock: HeldLock): void;
}

/**
 * One acquisition of one key. It owns the abort signal and the limits `minHold` and `maxHold`. A `JoinedLock` combines
 * several of these.
 *
 * Callers only see a `LockHandle`. Nested calls with `reentry: 'share'` each have their own handle on the same
 * `HeldLock`, and the release of the last handle releases the lease.
 *
 * | State      | Meaning                                                                 | Next               |
 * |------------|-------------------------------------------------------------------------|--------------------|
 * | `held`     | the lease is held                                                       | `lost`, `released` |
 * | `lost`     | the lease is lost, or it is left to expire after `maxHold` or the like  | `released`         |
 * | `released` | the last handle was released or handed off                              |                    |
 *
 * A lock that a shutdown has interrupted stays `held`, but has a `loss`.
 */
export class HeldLock implements LeaseHolder {
  readonly key: string;
  readonly fencingToken: number;
  readonly label: string | undefined;
  readonly target: string | undefined;
  readonly handOver: HandOver;
  /** The greatest fencing token that a caller has used under this lock. Only this class writes it. */
  latestToken: number;

  readonly #lease: HeldLease;
  readonly #timer: HoldTimer;
  /** The `ttl` with which the lock was acquired. It is the default duration for `extend()` and `handOff()`. */
  readonly #acquiredTtl: number;
  readonly #isOneOfSeveral: boolean;
  #state: 'held' | 'lost' | 'released' = 'held';
  /**
   * False while the call still waits for the other parts of its lock. No work runs under this part until then, so it is
   * not reported to the log or the monitor.
   */
  #hasBegun: boolean;
  #loss: LockLostError | undefined;
  /** When the lock was lost, by `Clock.now()`. */
  #lostAt = Infinity;
  #handleCount = 0;
  #manualHandleCount = 0;

  // Performance: most locks never need the following fields, so they are created on first use.
  #keys: readonly string[] | undefined;
  #report: HoldReport<HeldLock> | undefined;
  #signal: LockSignal | undefined;
  #watchers: LockWatcher[] | undefined;
  #stateListeners: (() => void)[] | undefined;
  #unwatchedHandles: DroppableHandle[] | undefined;

  constructor(
    readonly context: EngineContext,
    lease: HeldLease,
    { ttl, maxHold, minHold, label, target, isPart }: HoldOptions,
    start: HoldStart,
  ) {
    this.key = lease.key;
    this.fencingToken = start.fencingToken;
    this.latestToken = start.fencingToken;
    this.label = label;
    this.target = target;
    this.handOver = start.handOver;
    this.#lease = lease;
    this.#timer = new HoldTimer(context.clock, start);
    this.#acquiredTtl = ttl;
    this.#isOneOfSeveral = start.isOneOfSeveral === true;
    this.#hasBegun = isPart !== true;

    this.applyMinHold(minHold);
    lease.addHolder(this);
    if (!this.#hasBegun) return;

    this.#startMaxHold(maxHold);
    if (context.monitor.monitorsLocks) this.#currentReport()?.onHeld();
  }

  /** Begins the parts that one call has acquired: starts their `maxHold`, and reports them as one lock. */
  static begin(parts: readonly HeldLock[], whole: ReportedLock, maxHold: number | undefined): void {
    const report = new HoldReport(parts, whole);
    for (const part of parts) {
      part.#report = report;
      part.#hasBegun = true;
      part.#startMaxHold(maxHold);
    }
    report.onHeld();

    // A shutdown may have interrupted a part while its call waited for another one.
    for (const part of parts) {
      if (part.#loss === undefined) continue;

      report.onLost(part.#loss, part.#lostAt);
      report.logLoss(part.#loss);
    }
  }

  get keys(): readonly string[] {
    return (this.#keys ??= Object.freeze([this.key]));
  }

  get locks(): readonly HeldLock[] {
    return [this];
  }

  /** This lock, and the others that its call has acquired with it. */
  get acquiredTogether(): readonly HeldLock[] {
    return this.#report?.parts ?? [this];
  }

  has(key: string): boolean {
    return key === this.key;
  }

  /** How many callers may hold the lock at once, or `READERS`. */
  get permits(): number {
    return permitsOf(this.#lease.value);
  }

  /** The owner token in the key: `host:pid:instance#counter`. */
  get owner(): string {
    return parseOwner(this.#lease.value).owner;
  }

  get waitedMs(): number {
    return this.#timer.waitedMs;
  }

  get ageMs(): number {
    return this.#timer.ageMs;
  }

  heldMs(now: number): number {
    return this.#timer.heldMs(now);
  }

  get acquiredAt(): number {
    return this.#timer.acquiredAt;
  }

  get expiresAt(): number {
    const { clock } = this.context;
    return Math.floor(clock.epoch() + Math.min(this.#lease.validUntil, this.#lostAt) - clock.now());
  }

  /** Makes sure that the next holder of the key gets a fencing token above this one. */
  raiseToken(token: number): void {
    if (token <= this.latestToken) return;

    this.latestToken = token;
    this.#lease.raiseToken(token);
  }

  #currentReport(): HoldReport<HeldLock> | undefined {
    if (this.#hasBegun) this.#report ??= new HoldReport<HeldLock>([this], this);
    return this.#report;
  }

  // Limits

  get minHoldLeft(): number {
    return this.#timer.minHoldLeft;
  }

  /** Keeps the key taken for at least `minHold` ms from now, even if it is released. Readers have no `minHold`. */
  applyMinHold(minHold: number): void {
    if (minHold > 0 && this.permits !== READERS) this.#timer.startMinHold(minHold);
  }

  /** Cancels `minHold`, unless nested calls share the lock: an outer call may have requested that `minHold`. */
  cancelMinHold(): void {
    if (this.#handleCount === 1) this.#timer.cancelMinHold();
  }

  #startMaxHold(maxHold: number | undefined): void {
    if (maxHold === undefined || this.#state !== 'held') return;

    this.#timer.startMaxHold(maxHold, () => this.onMaxHold(maxHold));
  }

  onMaxHold(maxHold: number): void {
    this.onLost(this.key, { reason: 'maxHold', failure: `${maxHold} ms` });
  }

  /** Lets the lock last until it is released, because a transaction keeps it. */
  removeLimits(): void {
    this.#timer.stop();
    this.#lease.resumeRenewal();
  }

  /**
   * Applies a call's `ttl`, `renew` and `maxHold` to locks after `removeLimits()`, as if they had just been acquired.
   * If this fails, all the locks stay without limits.
   */
  static async setLimits(locks: readonly HeldLock[], { ttl, renew, maxHold }: LeaseTerms): Promise<void> {
    for (const lock of locks) lock.#assertHeldBy(lock);

    const toExtend = locks.filter((lock) => !renew || ttl > lock.#lease.ttl);
    if (toExtend[0] !== undefined) {
      await extendLeases(
        toExtend[0].context,
        toExtend.map((lock) => ({ holder: lock, lease: lock.#lease, ttl })),
      );
      for (const lock of locks) lock.#assertHeldBy(lock);
    }

    for (const lock of locks) {
      lock.#startMaxHold(maxHold);
      if (!renew) lock.stopRenewal();
    }
  }

  /** Leaves the lease to expire. It is then not handed over to another caller either. */
  stopRenewal(): void {
    this.#lease.stopRenewalFor(this);
  }

  // Loss

  /** Whether the process is sure to have the key. Like `Lease.isHeld`, it reports a loss that it discovers. */
  get isHeld(): boolean {
    return this.#state === 'held' && this.isHeldAt(this.context.clock.now());
  }

  /** Like `isHeld`. Performance: the caller passes `now`, so that a lock with many keys reads the clock once. */
  isHeldAt(now: number): boolean {
    // If the lease's deadline has passed, its `isHeldAt()` also calls this lock's `onLost()`.
    if (this.#state !== 'held' || !this.#lease.isHeldAt(now)) return false;
    if (!this.#timer.isMaxHoldOverAt(now)) return true;

    this.onMaxHold(this.#timer.maxHold);
    return false;
  }

  get loss(): LockLostError | undefined {
    this.#checkDeadlines();
    return this.#loss;
  }

  get signal(): AbortSignal {
    return this.#currentSignal().signal;
  }

  /** Set once the signal has aborted. It does not look at the clock. */
  get abortion(): Pick<LockSignal, 'reason'> | undefined {
    return this.#signal?.isAborted === true ? this.#signal : undefined;
  }

  /** Aborts the signal so that the holder finishes, although the lock is still held. */
  stop(reason: unknown): void {
    this.#checkDeadlines();
    this.#currentSignal().abort(reason);
    this.#notifyWatchers();
  }

  /** Reports a loss, so that the holder stops. The lease is still renewed, because its work may go on. */
  interrupt(key: string, loss: Loss): void {
    if (this.isHeld) this.#reportLoss(key, loss);
  }

  onLost(key: string, loss: Loss): void {
    const isUnreported = this.#state === 'held';
    this.#moveTo('lost');
    if (!isUnreported) return;

    this.stopRenewal();

    const wasDropped = this.#handleCount === 0 && loss.detail === 'not renewed';
    this.#reportLoss(key, wasDropped ? { ...loss, detail: 'dropped' } : loss);
  }

  /**
   * Marks this lock as lost because another part of the same call's lock was lost. That also ends it for inner calls.
   * Logs nothing, because the other part has logged the loss.
   */
  loseWith(loss: LockLostError): void {
    if (this.#state !== 'held') return;

    this.#moveTo('lost');
    this.stopRenewal();
    if (this.#loss === undefined) this.#recordLoss(loss);
    this.#notifyWatchers();
  }

  watch(watcher: LockWatcher): void {
    if (this.#watchers === undefined) this.#watchers = [watcher];
    else this.#watchers.push(watcher);
  }

  unwatch(watcher: LockWatcher): void {
    const index = this.#watchers?.indexOf(watcher) ?? -1;
    if (index >= 0) this.#watchers?.splice(index, 1);
  }

  /** Resolves once this lock has no lease. After `maxHold`, it may keep its lease until its release or expiry. */
  async ended(): Promise<void> {
    while (this.#lease.hasHolder(this) && this.#lease.isHeldAt(this.context.clock.now())) {
      await new Promise<void>((resolve) => {
        this.#stateListeners ??= [];
        this.#stateListeners.push(resolve);
      });
    }
  }

  /** Reports the loss if the lease has expired or `maxHold` is over, without waiting for their timers. */
  #checkDeadlines(): void {
    this.isHeldAt(this.context.clock.now());
  }

  #currentSignal(): LockSignal {
    return (this.#signal ??= new LockSignal(() => this.#checkDeadlines()));
  }

  #reportLoss(lostKey: string, loss: Loss): void {
    if (this.#loss === undefined) {
      const error = new LockLostError({ key: lostKey, ...loss });
      if (loss.failure !== undefined) noteFullReason(error, loss.failure, loss.fullFailure ?? loss.failure);
      this.#recordLoss(error);
      this.#currentReport()?.logLoss(error);
    }
    this.#notifyWatchers();
  }

  #recordLoss(error: LockLostError): void {
    this.#loss = error;
    this.#lostAt = this.context.clock.now();

    this.#currentSignal().abort(error);
    this.#currentReport()?.onLost(error, this.#lostAt);
  }

  #notifyWatchers(): void {
    for (const watcher of this.#watchers?.slice() ?? []) watcher.onTrouble(this);
  }

  #moveTo(state: 'lost' | 'released'): void {
    this.#state = state;
    this.#timer.stop();
    if (state === 'lost') this.#watchHandles();
    if (this.#stateListeners === undefined) return;

    for (const listener of this.#stateListeners.splice(0)) listener();
  }

  // Handles

  get isShared(): boolean {
    return this.#handleCount > 1;
  }

  /**
   * True if some waiters may not be in this key's queue. They may be queued for another key of the same lock, or wait
   * for their turn among the calls that share this one.
   */
  get hidesWaiters(): boolean {
    return this.#isOneOfSeveral || this.isShared;
  }

  get isHeldManually(): boolean {
    return this.#manualHandleCount > 0;
  }

  countManualHandles(change: 1 | -1): void {
    this.#manualHandleCount += change;
  }

  addHandle(): void {
    this.#handleCount += 1;
  }

  /**
   * Notices if the app forgets to release the handle.
   *
   * Performance: watching costs more than a whole short lock, so it is put off until the lock is renewed or lost.
   */
  watchForDrop(handle: DroppableHandle): void {
    // Performance: start with a one-element array, because V8 allocates 17 slots on the first push to an empty one.
    if (this.#unwatchedHandles === undefined) this.#unwatchedHandles = [handle];
    else this.#unwatchedHandles.push(handle);

    // The list is only emptied at the next renewal, which may be far off. Drop the released handles, so that many short
    // inner calls cannot make it grow without limit.
    if (this.#unwatchedHandles.length > 2 * this.#handleCount) {
      this.#unwatchedHandles = this.#unwatchedHandles.filter(({ isReleased }) => !isReleased);
    }
  }

  onRenewal(): void {
    this.#watchHandles();
  }

  #watchHandles(): void {
    for (const handle of this.#unwatchedHandles ?? []) handle.watchForDrop();
    this.#unwatchedHandles = undefined;
  }

  /** A handle was garbage-collected without a release. If it was the last one, the lease is left to expire. */
  onDropped(): void {
    if (this.#state !== 'held') return;

    this.#handleCount -= 1;
    if (this.#handleCount > 0) return;

    this.stopRenewal();

    // If other readers share the lease, `stopRenewalFor()` has removed this lock from its holders. The lease will then
    // never notify this lock of a loss. So report the loss now, because the app may still be using the signal.
    if (!this.#lease.hasHolder(this)) this.onLost(this.key, { reason: 'expired', detail: 'not renewed' });
  }

  #assertHeldBy(handle: Pick<Lock, 'isHeld'>): void {
    if (!handle.isHeld) throw this.#loss ?? releasedError(this.key);
  }

  // Extension and hand-off

  /**
   * Implements `Lock.extend()` for a handle on `locks`. An inner call may only share some keys of its outer call. The
   * others are extended too, because their expiry would end the whole lock.
   */
  static async extend(
    locks: readonly HeldLock[],
    handle: Pick<Lock, 'isHeld' | 'key'> & Pick<HeldLock, 'loss'>,
    duration: number | string | undefined,
  ): Promise<void> {
    const ttl = duration === undefined ? undefined : checkTtl(duration);
    const assertHeld = (): void => {
      if (!handle.isHeld) throw handle.loss ?? releasedError(handle.key);
    };
    assertHeld();

    const groups = new Set(locks.map(({ acquiredTogether }) => acquiredTogether));
    const extensions = [...groups]
      .flat()
      .filter((lock) => lock.#state === 'held')
      .map((lock) => ({ holder: lock, lease: lock.#lease, ttl: ttl ?? lock.#acquiredTtl }));
    await extendLeases((locks[0] as HeldLock).context, extensions);
    assertHeld();
  }

  /**
   * Ends the lock for this process, and returns the ticket with which another caller can continue it. The key stays
   * taken for `duration`, or until `minHold` is over if that is later.
   */
  async handOff(handle: Pick<Lock, 'isHeld'>, duration: number | string = this.#acquiredTtl): Promise<string> {
    const { store, clock, releaser } = this.context;
    const lease = this.#lease;
    checkHandOff(store, lease, this.#handleCount);
    const ttl = checkTtl(duration);
    this.#assertHeldBy(handle);

    // A lease counts from when its command is sent. So first wait until no slow command blocks the connection, or a
    // short lease could be used up behind that command.
    const room = store.makeRoomFor?.(ttl);
    if (room !== undefined) await room.then(() => this.#assertHeldBy(handle));

    const previousTtl = lease.ttl;
    const { minHoldLeft } = this;
    const keepFor = Math.max(ttl, minHoldLeft);
    await renewOrRestore('handed off', [{ lease }], () => lease.expireIn(keepFor));
    this.#assertHeldBy(handle);

    // A nested call may have started sharing the lock during the command. It needs the lock, so cancel the hand-off.
    if (this.#handleCount > 1) {
      void lease.setTtl(previousTtl);
      throw sharedWithInnerCallError();
    }

    this.#markReleased(clock.now());
    releaser.handOff(lease, keepFor);
    return ticketFor(lease.value, minHoldLeft === 0 ? undefined : keepFor - minHoldLeft);
  }

  // Release

  /** Releases one handle. The last one releases the lease. */
  release(): Promise<ReleaseOutcome> {
    this.#handleCount -= 1;
    if (this.#handleCount === 0) return this.#releaseLease();

    if (this.#loss === undefined) return RELEASED_LOCALLY;
    return Promise.resolve(this.#loss.reason === 'stolen' ? 'stolen' : 'expired');
  }

  /** Resolves with whether the lease was released, had expired, or was stolen. */
  #releaseLease(): Promise<ReleaseOutcome> {
    const { clock, releaser } = this.context;
    const lease = this.#lease;
    const keepFor = this.minHoldLeft;
    const now = clock.now();
    const wasHeld = this.#markReleased(now) === 'was held';
    if (keepFor === 0 && lease.tryHandOver(this, now)) return RELEASED_LOCALLY;

    const loss = this.#loss;
    if (loss?.reason === 'stolen') {
      // The outcome is already known. But the stolen key may be another part of the lock, so still release this key.
      if (loss.key !== lease.key) releaser.release(lease, keepFor, now, this).catch(() => undefined);
      return Promise.resolve('stolen');
    }

    return releaser.release(lease, keepFor, now, this).then(
      (outcome) => (wasHeld && outcome !== 'released' ? this.#reportLateLoss(outcome) : outcome),
      (failure: unknown) => {
        if (loss !== undefined) return 'expired';

        const message = `Lock "${lease.key}" could not be released, and expires in at most ${lease.longestTtl} ms`;
        throw holderError(message, failure as StoreFailure, lease.key);
      },
    );
  }

  #markReleased(now: number): 'was held' | 'was not held' {
    const wasHeld = this.isHeldAt(now) && this.#loss === undefined;

    this.#moveTo('released');
    if (!wasHeld) return 'was not held';

    const report = this.context.monitor.monitorsLocks ? this.#currentReport() : this.#report;
    report?.onPartReleased(now);
    return 'was held';
  }

  /** The lock seemed held until its release, but Redis no longer had it. */
  #reportLateLoss(outcome: 'expired' | 'stolen'): ReleaseOutcome {
    // An event-loop stall may have delayed the release until the lease had expired. In that case, report the lock as
    // expired or stolen, without claiming that Redis lost the key.
    const isOver = this.context.clock.now() >= this.#lease.validUntil;
    this.#reportLoss(this.key, isOver ? { reason: outcome } : lossOf(outcome));
    return outcome;
  }
}

export function releasedError(key: string): LockLostError {
  return new LockLostError({ key, reason: 'expired', detail: 'released' });
}
