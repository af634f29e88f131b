import { LockQueueFullError } from '../../../api/errors/lock-queue-full.error.js';
import { IntrusiveList } from '../../../util/intrusive-list.js';
import { steadyNow } from '../../../util/time/clock.js';
import { afterPromises } from '../../../util/time/real-time.js';
import { trace } from '../../../util/trace.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import type { Lease } from '../lease/lease.js';
import type { StoreFailure } from '../store/store-failure.js';
import type { AttemptTimer } from './attempt-timer.js';
import type { QueueListener } from './queue-listener.interface.js';
import { errorFor, NO_REASON, TAKEN, TIE, type WaitReason } from './wait-reason.js';
import type { FirstTry, Waiter, WaiterListener } from './waiter.js';

/** A `wait` above this marks background work, such as `lead()`. No client waits for it, so retries can be rarer. */
const LONG_WAIT_MS = 60_000;

/** The weight of the last hold time in the moving average. */
const HOLD_TIME_WEIGHT = 0.25;

/** `'some spared'`: the `applies` filter kept a waiter from being rejected. That waiter needs a new attempt. */
type FailFastResult = 'done' | 'some spared';

type WaiterFilter = (waiter: Waiter) => boolean;

const EVERY_WAITER: WaiterFilter = () => true;

const NO_WAITERS: readonly Waiter[] = [];

interface WaiterQueueContext extends Pick<EngineContext, 'clock' | 'maxWaiters' | 'store' | 'recovery'> {
  readonly firstTryTimer: AttemptTimer;
  readonly queueListener: QueueListener;
}

/** The queue's callbacks to the `KeyCoordinator`, which acquires the key for the waiters. */
export interface WaiterQueueOwner {
  /** Called when the first waiter has given up. */
  reconcile(): void;
  /** The waiter's `wait` has ended before any reply. It now stays for one reply, like a caller with `wait: 0`. */
  onBecameSingleTry(waiter: Waiter): void;
  /** Whether an attempt is in flight, or the process sleeps until its next one. */
  readonly activity: 'idle' | 'attempting' | 'sleeping';
  /** Whether a caller in this process holds the key from `acquire()`. */
  readonly hasManualHolder: boolean;
}

/** Queues this process's callers for one key. Tracks why they wait, and creates the errors when they give up. */
export class WaiterQueue extends IntrusiveList<Waiter> implements WaiterListener {
  #reason: WaitReason = NO_REASON;
  #attemptCount = 0;
  /** This process's newest lease on the key, or `undefined` once all its leases have ended. */
  #lease: Pick<Lease, 'validUntil'> | undefined;
  #heldSince = 0;
  #averageHoldTime: number | undefined;
  /** Performance: the waiters with a single try, so that rejecting them takes no search of a long queue. */
  #singleTries: Set<Waiter> | undefined;
  #shortWaits = 0;
  /** Waiters that timed out after an in-memory store had executed an attempt, but before its reply was read. */
  #overdue: Waiter[] = [];
  /**
   * How many waiters still await their first reply from Redis, and so have a `firstTry`. They stay queued for
   * that reply even after their `wait` has ended. Otherwise `wait: 1` could fail where `wait: 0`, which awaits one
   * reply, succeeds. A failed attempt counts as a reply, but a tie on a quorum does not. A waiter that would have been
   * rejected at once with `wait: 0` is not included.
   */
  #untriedCount = 0;
  /**
   * The waiters whose clients have disconnected. They stay queued until the key is known to be held by someone else.
   */
  #hungUp: Set<Waiter> | undefined;
  /**
   * The waiter whose client is not watched for a disconnect yet. Performance: the first waiter usually gets the key
   * with its first attempt, so watching only begins if it does not.
   */
  #unwatched: Waiter | undefined;

  constructor(
    private readonly context: WaiterQueueContext,
    private readonly owner: WaiterQueueOwner,
  ) {
    super();
  }

  get reason(): WaitReason {
    return this.#reason;
  }

  get hasOnlyLongWaits(): boolean {
    return this.#shortWaits === 0;
  }

  /**
   * Inserts the waiter by the start time of its call, which may have waited for another key before. A waiter normally
   * never goes ahead of the first one, because Redis may already have handed the key to this process for the first
   * waiter. The exception is a caller with `isReturning`.
   */
  override add(waiter: Waiter): void {
    const { calledAt, request } = waiter;
    const goesFirst = request.options.isReturning === true && calledAt <= (this.first?.calledAt ?? Infinity);
    super.insert(waiter, goesFirst ? undefined : this.#predecessorFor(calledAt));

    waiter.attemptsAtArrival = this.#attemptCount;
    if (waiter.triesOnce) (this.#singleTries ??= new Set()).add(waiter);
    if (waiter.request.options.wait <= LONG_WAIT_MS) this.#shortWaits += 1;
    if (waiter.request.foundTaken === true && this.#reason.kind === 'none') this.setReason(TAKEN);
  }

  /**
   * Performance: searches from both ends. A new call belongs at the end, but a call that has waited for another key
   * usually belongs near the front.
   */
  #predecessorFor(calledAt: number): Waiter | undefined {
    let front = this.first;
    let back = this.last;

    while (back !== front && back !== undefined && back.calledAt > calledAt) {
      const next = front?.next;
      if (next === undefined || next.calledAt > calledAt) return front;

      front = next;
      back = back.previous;
    }
    return back;
  }

  override remove(waiter: Waiter): void {
    super.remove(waiter);
    this.markTried(waiter);
    this.#hungUp?.delete(waiter);
    if (waiter === this.#unwatched) this.#unwatched = undefined;
    this.#singleTries?.delete(waiter);
    if (waiter.request.options.wait <= LONG_WAIT_MS) this.#shortWaits -= 1;
  }

  /** Returns the sequence number for a new attempt. It shows which waiters arrived before the attempt was sent. */
  nextAttemptNumber(): number {
    this.#attemptCount += 1;
    return this.#attemptCount;
  }

  resolve(waiter: Waiter, lease: Lease, fencingToken: number, now: number): void {
    this.remove(waiter);
    this.#heldSince = now;
    trace?.(lease.key, `held by a caller with fencing token ${fencingToken}, ${this.size} others wait`);
    waiter.resolve(lease, fencingToken, now);
  }

  /** Rejects each waiter for which `errorOf` returns an error. By default, rejects all with the current wait reason. */
  rejectAll(errorOf: (waiter: Waiter) => Error | undefined = (waiter) => this.#errorFor(waiter)): void {
    for (const waiter of this.toArray()) {
      const error = errorOf(waiter);
      if (error !== undefined) this.#reject(waiter, error);
    }
  }

  // Waiters that cannot wait for a holder: those with a single try, those whose clients have hung up, and those beyond
  // `maxWaiters`

  /**
   * True if the last attempt found the key held by someone else, and the first waiter is allowed to wait for its
   * release. If the next attempt ends in a tie (no caller wins a majority of a quorum's servers), the key is then
   * treated as still held.
   */
  get isWaitingForHolder(): boolean {
    const canWait = this.first?.triesOnce === false && this.#maxWaitersFor(this.first) > 0;
    return canWait && this.#reason.kind === 'taken';
  }

  mustFailFast(waiter: Waiter): boolean {
    return waiter.triesOnce || this.size > this.#maxWaitersFor(waiter);
  }

  #maxWaitersFor({ request }: Waiter): number {
    return request.options.isQueueJob === true ? Infinity : this.context.maxWaiters;
  }

  failFast(waiter: Waiter): void {
    // A caller whose `backendWait` ran out during an outage was given one last try. If Redis has replied since and the
    // caller's `wait` has time left, it goes back to waiting normally.
    if (this.#reason.kind !== 'failure' && waiter.tryResumeWait()) {
      this.#singleTries?.delete(waiter);
      // A client disconnect during that last try was ignored, so record it now.
      if (waiter.request.options.signal?.hangUp?.aborted === true) (this.#hungUp ??= new Set()).add(waiter);
      return;
    }

    const { maxWaiters } = this.context;
    const error = waiter.triesOnce ? this.#errorFor(waiter) : new LockQueueFullError(waiter.request.key, maxWaiters);
    this.#reject(waiter, error);
  }

  /** Rejects all waiters that cannot wait for a holder, except those for which `applies` returns `false`. */
  enforceWaitLimits(applies = EVERY_WAITER): FailFastResult {
    if (this.size === 0) return 'done';

    if (this.#unwatched?.tryWatchClient() === false) (this.#hungUp ??= new Set()).add(this.#unwatched);
    this.#unwatched = undefined;

    if (this.failSingleTries(applies) === 'some spared') return 'some spared';

    for (const waiter of this.#hungUp ?? NO_WAITERS) {
      if (waiter.isRedeeming) continue;
      if (!applies(waiter)) return 'some spared';
      this.#giveUp(waiter, hangUpReasonOf(waiter));
    }

    while (this.last?.isRedeeming === false && this.size > this.#maxWaitersFor(this.last)) {
      if (!applies(this.last)) return 'some spared';
      this.failFast(this.last);
    }
    return 'done';
  }

  /** Like `enforceWaitLimits()`, but only for the waiters with a single try. */
  failSingleTries(applies: WaiterFilter): FailFastResult {
    if (this.#untriedCount > 0) this.#markAllTried(applies);

    let result: FailFastResult = 'done';
    for (const waiter of this.#singleTries ?? NO_WAITERS) {
      if (waiter.isRedeeming) continue;
      if (applies(waiter)) this.failFast(waiter);
      else result = 'some spared';
    }
    return result;
  }

  // The first try: a waiter stays for one reply from Redis, even if its `wait` ends before that

  /**
   * Starts a new waiter's timers. If the waiter awaits a reply from Redis, it may stay beyond its `wait`, by at most
   * `commandTimeout`. If the attempt was sent for this waiter, the store's own timeout already enforces that limit.
   */
  setTimeLimits(waiter: Waiter, waitsFor: 'own attempt' | 'any reply' | 'holder'): void {
    const hasOwnAttempt = waitsFor === 'own attempt';
    if (waiter.isOwedFirstTry && waitsFor !== 'holder') {
      waiter.firstTry = hasOwnAttempt ? 'own attempt' : this.#beginFirstTry(this.context.store.commandTimeout);
      this.#untriedCount += 1;
    }
    waiter.watch(this, hasOwnAttempt, this.#reason);

    if (hasOwnAttempt && waiter === this.first) this.#unwatched = waiter;
    else if (waiter.isWaiting && !waiter.tryWatchClient()) this.onHangUp(waiter);
  }

  /** Records that the waiter no longer awaits a first reply. From now on, it is rejected once its `wait` ends. */
  markTried(waiter: Waiter): void {
    const { firstTry } = waiter;
    if (firstTry === undefined) return;

    if (firstTry !== 'own attempt') this.context.firstTryTimer.stop(firstTry.timing);
    waiter.firstTry = undefined;
    this.#untriedCount -= 1;
  }

  #beginFirstTry(ms: number): FirstTry {
    const { clock, firstTryTimer } = this.context;
    const now = clock.now();
    return { timing: firstTryTimer.start(ms, now), endsAt: now + ms };
  }

  /** Performance: searches from the end, where the latest arrivals are. */
  #markAllTried(applies: WaiterFilter): void {
    let left = this.#untriedCount;
    for (let waiter = this.last; waiter !== undefined && left > 0; waiter = waiter.previous) {
      if (waiter.firstTry === undefined) continue;

      left -= 1;
      if (!waiter.isRedeeming && applies(waiter)) this.markTried(waiter);
    }
  }

  /** How many more ms the waiter may stay queued for its first reply from Redis. */
  #firstTryLeftMs({ firstTry }: Waiter): number {
    if (firstTry === undefined) return 0;
    if (firstTry === 'own attempt') return Infinity;
    return firstTry.endsAt + firstTry.timing.stopwatch.blockedMs - this.context.clock.now();
  }

  /**
   * Keeps a waiter whose time is up for one more reply: its first one, or the first one after a restarted or new
   * server's grace period.
   */
  #tryKeepForReply(waiter: Waiter): boolean {
    const { store, recovery } = this.context;
    const graceEndsIn = recovery.graceEndsIn(waiter.request.key);
    const { graceDelayLeft } = waiter;
    const firstTryMs = Math.min(this.#firstTryLeftMs(waiter), graceEndsIn > 0 ? graceDelayLeft : Infinity);
    const leftMs = Math.max(firstTryMs, Math.min(graceEndsIn + store.commandTimeout, graceDelayLeft));
    if (leftMs <= 0) return false;

    this.markTried(waiter);
    (this.#singleTries ??= new Set()).add(waiter);
    waiter.becomeSingleTry(leftMs);
    this.owner.onBecameSingleTry(waiter);
    return true;
  }

  // Waiters that give up

  onTimeout(waiter: Waiter): void {
    const hasUnreadReply = this.context.store.isInstant === true && this.owner.activity === 'attempting';
    if (!hasUnreadReply) {
      this.#timeOut(waiter);
      return;
    }

    // The in-memory store has already executed the attempt, which may have acquired the key before this timeout. The
    // waiters then pass the key on in microtasks, until a holder awaits a timer or I/O. The key may reach this waiter
    // too, so only time the waiter out after those microtasks.
    if (this.#overdue.length === 0) afterPromises(() => this.#timeOutOverdue());
    this.#overdue.push(waiter);
  }

  /**
   * Rejects the waiters that timed out during an attempt on an in-memory store. Call it if the attempt failed or found
   * the key taken.
   */
  rejectOverdue(): void {
    for (const waiter of this.#overdue.splice(0)) {
      if (waiter.isWaiting) this.#giveUp(waiter, this.#errorFor(waiter));
    }
  }

  #timeOutOverdue(): void {
    for (const waiter of this.#overdue.splice(0)) {
      if (waiter.isWaiting) this.#timeOut(waiter);
    }
  }

  #timeOut(waiter: Waiter): void {
    if (this.#tryKeepForReply(waiter)) return;

    const hasHadNoReply = this.#attemptCount === waiter.attemptsAtArrival && this.#reason.kind !== 'failure';
    if (waiter.triesOnce && hasHadNoReply) {
      this.onAbort(waiter, this.#errorWith(waiter, NO_REASON));
      return;
    }
    this.onAbort(waiter, this.#errorFor(waiter));
  }

  onAbort(waiter: Waiter, reason: unknown): void {
    const wasFirst = waiter === this.first;
    this.#giveUp(waiter, reason);
    if (wasFirst) this.owner.reconcile();
  }

  /**
   * Called when a waiter's client has disconnected. Rejects the waiter if the key is known to be held. Otherwise the
   * waiter stays, and may still get the key.
   */
  onHangUp(waiter: Waiter): void {
    // A caller with a single try never waits for a holder.
    if (waiter.triesOnce) return;

    const isHeld = this.#isHeldLocally || this.#reason.kind === 'taken';
    // A waiter normally stays for its first reply from Redis. That is pointless while the process sleeps between
    // attempts, because the next reply only comes after a holder has left. A waiter with a ticket stays even then,
    // because it sends its own attempt.
    const awaitsReply = waiter.firstTry !== undefined && (waiter.isRedeeming || this.owner.activity !== 'sleeping');
    if (isHeld && !awaitsReply) this.onAbort(waiter, hangUpReasonOf(waiter));
    else (this.#hungUp ??= new Set()).add(waiter);
  }

  // Why the waiters wait

  /** Sets why the waiters wait. Updates their deadlines when a store failure begins or ends, for `backendWait`. */
  setReason(reason: WaitReason): void {
    const movesDeadlines = (reason.kind === 'failure') !== (this.#reason.kind === 'failure');
    this.#reason = reason;
    if (!movesDeadlines) return;

    for (const waiter of this.toArray()) waiter.updateDeadline(reason);
  }

  /**
   * Records a store failure. If it is the first in a row, the outage is dated back to when the failed command was sent,
   * `elapsedMs` ago (not counting event-loop stalls).
   */
  recordFailure(failure: StoreFailure, elapsedMs: number): void {
    const since = this.#reason.kind === 'failure' ? this.#reason.since : steadyNow(this.context.clock) - elapsedMs;
    this.setReason({ kind: 'failure', failure, since });
    if (failure.certainUntil <= since) return;

    for (const waiter of this.toArray()) waiter.countStallsDuringOutage(since, failure);
  }

  /**
   * Records a tie on a quorum: no value was found on a majority of the servers. The key may then have no holder, so
   * even callers that cannot wait for a holder stay for further attempts, for up to `ms` more.
   */
  recordTie(ms: number): void {
    this.setReason(TIE);
    for (const waiter of this.toArray()) {
      const { firstTry } = waiter;
      if (firstTry === undefined || this.#firstTryLeftMs(waiter) <= ms) continue;

      if (firstTry !== 'own attempt') this.context.firstTryTimer.stop(firstTry.timing);
      waiter.firstTry = this.#beginFirstTry(ms);
    }

    for (const waiter of this.toArray()) {
      const cannotWait = waiter.hasNoWait || this.#maxWaitersFor(waiter) === 0;
      if (cannotWait) waiter.giveUpWithin(ms);
      // This is a multi-key caller that tries the key once. Once rejected, it frees its other keys and queues again.
      else if (waiter.triesOnce) this.failFast(waiter);
    }
  }

  /** Keeps later callers from being rejected with the error of an earlier outage. */
  forgetFailure(): void {
    if (this.#reason.kind === 'failure') this.setReason(NO_REASON);
  }

  /**
   * Called when Redis is reachable again, but the grace period after a restart or a failover still holds attempts back.
   * The outage is over, so the grace period does not count towards `backendWait`.
   */
  onGrace(): void {
    this.forgetFailure();
    for (const waiter of this.#singleTries ?? NO_WAITERS) waiter.onGrace();
  }

  onLeaseStarted(lease: Lease): void {
    this.#lease = lease;
    this.setReason(NO_REASON);
  }

  onLastLeaseEnded(): void {
    this.#lease = undefined;
    // The remaining waiters were blocked by this process's lease. If they time out, report the key as taken.
    if (this.size > 0) this.setReason(TAKEN);
  }

  /** Updates the moving average of hold times, which errors report as `retryAfterMs`. */
  recordHoldTime(now: number): void {
    const holdTime = now - this.#heldSince;
    const average = this.#averageHoldTime;
    this.#averageHoldTime = average === undefined ? holdTime : average + (holdTime - average) * HOLD_TIME_WEIGHT;
  }

  /** Clears the wait reason and the average hold time. Called when no caller holds the key or waits for it. */
  reset(): void {
    this.#reason = NO_REASON;
    this.#averageHoldTime = undefined;
  }

  #reject(waiter: Waiter, reason: unknown): void {
    this.remove(waiter);
    waiter.reject(reason);
  }

  #giveUp(waiter: Waiter, reason: unknown): void {
    const isHeldLocally = this.#isHeldLocally;
    this.#reject(waiter, reason);
    if (isHeldLocally || this.#reason.kind === 'taken') this.context.queueListener.onGaveUp(waiter.request);
  }

  get #isHeldLocally(): boolean {
    return this.#lease !== undefined && this.#reason.kind !== 'failure';
  }

  #errorFor(waiter: Waiter): Error {
    const reason: WaitReason = this.#isHeldLocally ? { kind: 'taken', until: this.#lease?.validUntil } : this.#reason;
    return this.#errorWith(waiter, reason);
  }

  #errorWith(
    { request: { key, requestedAt, stopwatch, options }, blockedMs, calledAt }: Waiter,
    reason: WaitReason,
  ): Error {
    const { clock } = this.context;
    const waitedMs = Math.round(steadyNow(clock) - calledAt);
    const isWaitOver = Math.round(steadyNow(clock) - requestedAt) >= options.wait;
    const endedByStall = stopwatch !== undefined && isWaitOver && stopwatch.elapsedMs < options.wait;
    return errorFor(reason, {
      key,
      waitedMs,
      blockedMs,
      endedByStall,
      now: clock.now(),
      typicalHold: this.#averageHoldTime,
      hasManualHolder: this.owner.hasManualHolder,
    });
  }
}

function hangUpReasonOf({ request }: Waiter): unknown {
  return request.options.signal?.hangUp?.reason;
}
