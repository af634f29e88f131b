import { steadyNow, type Timer } from '../../../util/time/clock.js';
import { trace } from '../../../util/trace.js';
import { tokenCountFor } from '../lease/quantum.js';
import { asStoreFailure } from '../store/deadline.js';
import type { AcquiredOutcome, AcquireOutcome, TakenOutcome, Tie } from '../store/lock-store.interface.js';
import { GracePeriodFailure, type StoreFailure } from '../store/store-failure.js';
import { acquisitionOf, isOutdated, recordMissedLease, redisTimeOf, sendAttempt, takenAppliesTo } from './attempt.js';
import type { AcquireListener, Acquisition, Attempt, QueueContext, WaitMode } from './attempt.js';
import { Backoff } from './backoff.js';
import { DirectAttempts } from './direct-attempts.js';
import { PendingAcquisition } from './pending-acquisition.js';
import { TieBreaker } from './tie-breaker.js';
import type { WaiterQueue } from './waiter-queue.js';
import type { Waiter } from './waiter.js';
import type { WakeUpKind } from './wake-ups.js';

/** A key that was taken this recently is probably still contended, so even a first attempt joins the queue in Redis. */
const RECENTLY_TAKEN_MS = 2_000;

/** Network jitter can shift a lease's reported expiry by this much. A greater shift means the lease was renewed. */
const EXPIRY_TOLERANCE_MS = 20;

type LoopState =
  | { readonly name: 'idle' }
  | { readonly name: 'attempting'; readonly reply: Promise<unknown> }
  | { readonly name: 'sleeping'; readonly timer: Timer; readonly lastAttempt: Attempt | undefined };

const IDLE: LoopState = { name: 'idle' };

/**
 * The retry loop that gets one key from Redis, on behalf of the first waiter.
 *
 * | State      | Event                                        | Next state |
 * |------------|----------------------------------------------|------------|
 * | idle       | `start()`                                    | attempting |
 * | idle       | `pause()`                                    | sleeping   |
 * | attempting | acquired, or no waiter is left               | idle       |
 * | attempting | taken, a tie on a quorum, or Redis failed    | sleeping   |
 * | attempting | the reply is outdated when it arrives        | attempting |
 * | sleeping   | the timer, `wake()`, `start()`, `attempt()`  | attempting |
 * | sleeping   | `stop()`                                     | idle       |
 *
 * One attempt is in flight at a time, and every sleep has a timer. So a lost message from Redis only costs time, and a
 * late one only costs an attempt.
 */
export class Acquirer {
  #loop: LoopState = IDLE;
  readonly #pending: PendingAcquisition;
  readonly #direct: DirectAttempts;
  /** The delays since the key was last acquired. Unset until the process has to retry. */
  #backoff: Backoff | undefined;
  /** Unset unless the latest replies were ties on a quorum. */
  #tieBreaker: TieBreaker | undefined;
  #lastTakenAt = -Infinity;
  /** How many fencing tokens the last lease used, as an estimate for the next one. */
  #tokensUsed = 0;

  constructor(
    private readonly key: string,
    private readonly context: QueueContext,
    private readonly waiters: WaiterQueue,
    private readonly listener: AcquireListener,
  ) {
    this.#pending = new PendingAcquisition(key, context);
    this.#direct = new DirectAttempts(key, context, waiters, listener);
  }

  /** The retry loop's state, except that an idle loop is reported as `'attempting'` during a direct attempt. */
  get activity(): LoopState['name'] {
    return this.#loop === IDLE && this.#direct.isInFlight ? 'attempting' : this.#loop.name;
  }

  /** Whether this process may have an entry in the Redis queue. */
  get mayBeQueued(): boolean {
    return this.#pending.mayBeQueued;
  }

  /** Whether to send an attempt now. If a retry is already scheduled, only a change in the waiters requires one. */
  needsAttemptFor(first: Waiter): boolean {
    const { activity } = this;
    if (activity === 'attempting' || first.isRedeeming) return false;
    if (activity === 'idle') return true;

    const lastAttempt = this.#lastAttempt;
    return lastAttempt !== undefined && isOutdated(lastAttempt, this.waiters);
  }

  /** Sends an attempt for the first waiter. If the key has spare permits, also sends attempts for later waiters. */
  start(first: Waiter, permitsHeld: number): void {
    this.attempt();
    this.#direct.sendForWaitersBehind(first, permitsHeld);
  }

  /** Sends an attempt for the first waiter now. `handOver` is what triggered the attempt, for lock events. */
  attempt(handOver: 'asked' | WakeUpKind = 'asked'): void {
    this.#becomeIdle();

    const { first } = this.waiters;
    if (first === undefined || first.isRedeeming) {
      this.listener.reconcile();
      return;
    }

    first.handOver = handOver;
    this.#send(first, this.#pending.valueFor(first.request));
    this.#pending.removeReplacedValue();
  }

  /** Sends a direct attempt with the waiter's hand-off ticket, or for a key that its multi-key call has reserved. */
  redeem(waiter: Waiter): void {
    this.#direct.send(waiter);
  }

  /**
   * Ends the sleep, because the key may be free, or Redis may have handed it to this process.
   *
   * Even a key that Redis has handed over needs an attempt, because it only has a short lease. The attempt finds this
   * process's value in the key, and extends the lease to the caller's full `ttl`.
   */
  wake(kind: WakeUpKind): void {
    const retry = (): void => {
      if (this.#loop.name === 'sleeping') this.attempt(kind);
    };

    // An attempt in flight may have found the key taken just before it was freed. So retry after its reply.
    if (this.#loop.name === 'attempting') void this.#loop.reply.then(retry, retry);
    else retry();
  }

  /** Pauses the retry loop for `ms` milliseconds. Does nothing while the loop has an attempt in flight. */
  pause(ms: number): void {
    if (this.#loop.name === 'attempting') return;

    // During the pause, the coordinator frees the key without waking other processes. If all local waiters then give
    // up, the next process must still be woken. Leaving the Redis queue does that, so mark this process as queued.
    this.#pending.markQueued();
    this.#sleep(ms);
  }

  /**
   * Leaves the queue in Redis, because no waiter is left. Does nothing while an attempt is in flight: the coordinator
   * calls this again after the reply.
   */
  stop(): void {
    if (this.activity === 'attempting') return;

    this.#becomeIdle();
    this.#pending.cancel();
    this.#direct.reset();
    this.#tokensUsed = 0;
    this.#backoff = undefined;
    this.#tieBreaker = undefined;
  }

  /** Like `stop()`, for a process that exits and will read no more replies. */
  abandon(): void {
    if (this.#loop.name === 'attempting') this.#pending.markInDoubt();
    this.#pending.cancel();
    this.#direct.abandon();
  }

  recordTokensUsed(count: number): void {
    this.#tokensUsed = count;
  }

  // Sending

  #send(waiter: Waiter, value: string): void {
    const { attemptTimer, clock, cleaner, quantum, store } = this.context;
    const sentAt = clock.now();
    const attempt: Attempt = {
      number: this.waiters.nextAttemptNumber(),
      waiter,
      value,
      sentAt,
      timing: attemptTimer.start(waiter.request.options.ttl, sentAt),
      tokenCount: waiter.request.isTransferable ? tokenCountFor(quantum, this.waiters.size, this.#tokensUsed) : 1,
      mode: this.#waitModeFor(waiter, sentAt),
      // An earlier attempt that got no reply may still acquire the key, which would then sit idle during a long sleep.
      allowsLongSleep: this.waiters.hasOnlyLongWaits && !cleaner.isInDoubt(value),
    };
    if (attempt.mode.kind !== 'tries once') this.#pending.markQueued();

    trace?.(this.key, `attempt as ${value}, ${attempt.mode.kind}`);
    const reply = sendAttempt(store, attempt);
    this.#loop = { name: 'attempting', reply };
    reply.then(
      (outcome) => this.#onReply(attempt, outcome),
      (error: unknown) => {
        attemptTimer.stop(attempt.timing, clock.now());
        this.#onFailure(attempt, asStoreFailure(error));
      },
    );
  }

  /** Joining the Redis queue costs more than a plain try, so the process only joins if it expects to wait. */
  #waitModeFor(waiter: Waiter, now: number): WaitMode {
    const { wakeUps } = this.context;
    const { reason } = this.waiters;

    const wasRecentlyTaken = now - this.#lastTakenAt <= RECENTLY_TAKEN_MS;
    const isContended = reason.kind === 'taken' || reason.kind === 'tie';
    const expectsToWait = isContended || (wakeUps.isOpen && wasRecentlyTaken);
    // A caller that tries once does not join the Redis queue, except to refresh an entry that the process may have.
    const joinsQueue = waiter.triesOnce ? this.#pending.mayBeQueued : expectsToWait;

    if (!joinsQueue) return { kind: 'tries once' };
    if (wakeUps.isOpen) return { kind: 'waits in the queue' };
    return { kind: 'polls', ms: this.#currentBackoff().pollFor((reason.until ?? Infinity) - now) };
  }

  // Replies

  #onReply(attempt: Attempt, outcome: AcquireOutcome): void {
    const now = this.context.clock.now();
    this.context.attemptTimer.stop(attempt.timing, now);

    if (outcome.isResent === true) this.#pending.markInDoubt();
    if (attempt.mode.kind !== 'tries once') {
      if (outcome.status === 'taken') this.#pending.markQueued();
      else this.#pending.markDequeued();
    }

    if (outcome.status === 'taken') {
      this.#onTakenOrTie(attempt, outcome, now);
      return;
    }

    const acquisition = acquisitionOf(attempt, outcome, now);
    if (acquisition === undefined) this.#onLeaseMissed(attempt, outcome);
    else this.#onAcquired(acquisition, now);
  }

  #onAcquired(acquisition: Acquisition, now: number): void {
    trace?.(this.key, `acquired as ${acquisition.value}: ${acquisition.waiter.handOver}`);
    this.#becomeIdle();
    this.#backoff = undefined;
    this.#tieBreaker = undefined;
    this.#pending.complete();
    this.#direct.onFirstAcquired();
    this.listener.onAcquired(acquisition, now);
  }

  /**
   * Handles an "acquired" reply that was read after its lease may have expired. Retrying is safe: if the lease has not
   * expired, the retry finds its own value in the key.
   */
  #onLeaseMissed(attempt: Attempt, outcome: AcquiredOutcome): void {
    const next = recordMissedLease(this.context, attempt, outcome);
    if (next === 'send again') this.#sendAgain(attempt);
    else this.#onFailure(attempt, next);
  }

  #sendAgain({ waiter, value }: Attempt): void {
    const { store, cleaner } = this.context;

    // The event-loop stall may have delayed the attempt itself, not just its reply. The value may then stay in the key
    // for most of its `ttl`.
    if (store.isInstant !== true) this.#pending.markInDoubt();
    // If the waiter has given up, the next attempt uses a new value. Remove the old value, which would block the key.
    if (!waiter.isWaiting) {
      this.#pending.complete();
      cleaner.remove({ key: this.key, value, ttl: waiter.request.options.ttl });
    }
    this.attempt();
  }

  #onTakenOrTie(attempt: Attempt, outcome: TakenOutcome, now: number): void {
    const { tie } = outcome;
    if (tie === undefined || this.waiters.isWaitingForHolder) {
      this.#tieBreaker = undefined;
      this.#onTaken(attempt, outcome, now);
      return;
    }

    this.#tieBreaker ??= new TieBreaker(this.context.random);
    if (this.#tieBreaker.record(tie, attempt.sentAt, now) === 'held') this.#onTaken(attempt, outcome, now);
    else this.#onTie(attempt, tie, this.#tieBreaker, now);
  }

  #onTie(attempt: Attempt, tie: Tie, tieBreaker: TieBreaker, now: number): void {
    trace?.(this.key, `has no majority${tie.isFavourite ? ', and this process is the favourite' : ''}`);
    const elapsedMs = redisTimeOf(attempt, now);
    this.waiters.recordTie(this.context.store.commandTimeout - elapsedMs);

    const timeLeft = this.waiters.first?.timeLeft ?? Infinity;
    this.#sleep(tieBreaker.delay(tie, elapsedMs, timeLeft), attempt);
  }

  #onTaken(attempt: Attempt, outcome: TakenOutcome, now: number): void {
    const { wakeUps } = this.context;
    trace?.(this.key, `is held for another ${outcome.remaining} ms`);

    // Assume that the holder's lease really ends at `until` if it was not renewed since the last attempt. Assume the
    // same if a wake-up triggered this attempt, because Redis sends a wake-up when the holder shortens its lease.
    const until = now + outcome.remaining;
    const wasNotRenewed = until <= (this.waiters.reason.until ?? 0) + EXPIRY_TOLERANCE_MS;
    const isExpiryFinal = attempt.waiter.handOver !== 'asked' || wasNotRenewed;

    this.#lastTakenAt = now;
    this.#direct.onFirstRefused();
    this.waiters.setReason({ kind: 'taken', until });
    this.waiters.rejectOverdue();
    const rejection = this.waiters.enforceWaitLimits((waiter) => takenAppliesTo(attempt, waiter));

    const canStopPolling = wakeUps.isOpen && attempt.mode.kind !== 'waits in the queue';
    const needsNewAttempt = rejection === 'some spared' || isOutdated(attempt, this.waiters) || canStopPolling;
    // If several processes split a quorum's servers between them, sleep first. Immediate retries would collide again.
    if (needsNewAttempt && outcome.isSplit !== true) {
      this.attempt();
      return;
    }

    wakeUps.open();
    this.#sleep(this.#delayAfterTaken(attempt, outcome, isExpiryFinal), attempt);
  }

  #delayAfterTaken({ mode, allowsLongSleep }: Attempt, outcome: TakenOutcome, isExpiryFinal: boolean): number {
    if (outcome.isSplit === true) return this.#currentBackoff().afterSplit();
    // The attempt told Redis when this process will poll next, so keep to that time.
    if (mode.kind === 'polls') return mode.ms;

    const willBeWoken = mode.kind === 'waits in the queue' && outcome.holderWakesQueue;
    return willBeWoken
      ? this.#currentBackoff().untilWakeUp(outcome.remaining, isExpiryFinal, allowsLongSleep)
      : this.#currentBackoff().pollFor(outcome.remaining);
  }

  #onFailure(attempt: Attempt, failure: StoreFailure): void {
    trace?.(this.key, `could not be acquired: ${failure.message}`);
    if (failure.applied === 'unknown') this.#pending.markInDoubt();

    // Grace periods after restarts or failovers have delayed this attempt for too long, but Redis works. Try again at
    // once: each waiter has its own limit for such delays, and some may still have time left.
    if (failure instanceof GracePeriodFailure && this.waiters.size > 0) {
      this.attempt();
      return;
    }

    this.waiters.recordFailure(failure, redisTimeOf(attempt, this.context.clock.now()));
    this.waiters.rejectOverdue();
    if (!failure.transient) this.waiters.rejectAll();

    // Reject the callers that only try once. Those that arrived after this attempt was sent get a new attempt instead.
    if (this.waiters.failSingleTries((waiter) => waiter.arrivedBefore(attempt.number)) === 'some spared') {
      this.attempt();
      return;
    }

    // Performance: the store is certain to fail until `certainUntil`. Earlier retries would only waste CPU time.
    const certainMs = Math.max(0, failure.certainUntil - steadyNow(this.context.clock));
    const timeLeft = this.waiters.first?.timeLeft ?? Infinity;
    this.#sleep(certainMs + this.#currentBackoff().afterFailure(timeLeft - certainMs), attempt);
  }

  // Sleeping

  /** The attempt before the current sleep. It determines what this process's entry in the Redis queue says, if any. */
  get #lastAttempt(): Attempt | undefined {
    return this.#loop.name === 'sleeping' ? this.#loop.lastAttempt : undefined;
  }

  #currentBackoff(): Backoff {
    return (this.#backoff ??= new Backoff(this.context.random));
  }

  #sleep(ms: number, lastAttempt?: Attempt): void {
    this.#loop = IDLE;
    if (this.waiters.size === 0) {
      this.listener.reconcile();
      return;
    }

    trace?.(this.key, `sleeps for at most ${ms} ms`);
    const timer = this.context.clock.setTimer(ms, () => this.attempt(), 'process');
    this.#loop = { name: 'sleeping', timer, lastAttempt };
  }

  #becomeIdle(): void {
    if (this.#loop.name === 'sleeping') this.context.clock.clearTimer(this.#loop.timer);
    this.#loop = IDLE;
  }
}
