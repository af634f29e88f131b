import { allowsHandOvers, tokenCountFor } from '../lease/quantum.js';
import type { AcquiredOutcome, AcquireOutcome } from '../store/lock-store.interface.js';
import { READERS } from '../store/permits.js';
import { GracePeriodFailure, type StoreFailure } from '../store/store-failure.js';
import { asStoreFailure } from '../store/deadline.js';
import { acquisitionOf, recordMissedLease, redisTimeOf } from './attempt.js';
import type { AcquireListener, QueueContext, SentAttempt } from './attempt.js';
import type { WaiterQueue } from './waiter-queue.js';
import type { Waiter } from './waiter.js';

/**
 * Each success multiplies the number of parallel attempts by this, as in TCP's slow start. So 100 waiters get 100
 * permits within five round trips, and few attempts fail when the last permit is taken.
 */
const BATCH_GROWTH = 4;

/** After a Redis failure, the delay before a waiter with a hand-off ticket or a reserved key tries again. */
const RETRY_MS = 100;

/**
 * Sends attempts that bypass both the local queue and the Redis queue, each with its own value. If such an attempt
 * fails, its waiter keeps waiting as usual. Two kinds of waiters get direct attempts:
 *
 * - waiters behind the first one, if the key has several permits;
 * - waiters with a hand-off ticket, or with a *reservation*: a key that Redis briefly keeps for their multi-key call.
 *   Either may expire before the waiter's turn comes.
 */
export class DirectAttempts {
  /** Performance: most keys never get a direct attempt, so this is created on first use. */
  #inFlight: Set<SentAttempt> | undefined;
  /** How many attempts are sent at once, including the one for the first waiter. */
  #batchSize = 1;
  /** Whether the key was found taken since the process last acquired it. */
  #wasRefused = false;

  constructor(
    private readonly key: string,
    private readonly context: QueueContext,
    private readonly waiters: WaiterQueue,
    private readonly listener: AcquireListener,
  ) {}

  get isInFlight(): boolean {
    return this.#inFlight !== undefined && this.#inFlight.size > 0;
  }

  /** Sends parallel attempts for the waiters right behind `first` with the same `permits`, up to the batch size. */
  sendForWaitersBehind(first: Waiter, permitsHeld: number): void {
    const { permits } = first.request.options;
    const readersShareLease = permits === READERS && allowsHandOvers(this.context.quantum);

    let left = Math.min(this.#batchSize, permits - permitsHeld) - 1;
    for (let waiter = first.next; left > 0 && waiter?.request.options.permits === permits; waiter = waiter.next) {
      left -= 1;
      const willShareLease = readersShareLease && waiter.request.isTransferable;
      if (!waiter.isRedeeming && !willShareLease) this.send(waiter);
    }
  }

  /** Sends an attempt that bypasses the queues. A retry for a ticket or a reservation passes its earlier `value`. */
  send(waiter: Waiter, value = waiter.request.value ?? this.context.values.next(waiter.request.options)): void {
    const { attemptTimer, store, clock, quantum } = this.context;
    const { request } = waiter;
    const tokenCount = request.isTransferable && !waiter.isRedeeming ? tokenCountFor(quantum, 1, 0) : 1;
    const sentAt = clock.now();
    const attempt = { waiter, value, sentAt, timing: attemptTimer.start(request.options.ttl, sentAt), tokenCount };

    (this.#inFlight ??= new Set()).add(attempt);
    this.waiters.nextAttemptNumber();
    waiter.handOver = 'asked';

    const redeemed = waiter.isRedeeming ? request.redeem?.(value) : undefined;
    const reply = redeemed ?? store.acquire({ key: this.key, value, ttl: request.options.ttl, tokens: tokenCount });
    reply.then(
      (outcome) => this.#onReply(attempt, outcome),
      (error: unknown) => {
        attemptTimer.stop(attempt.timing, clock.now());
        this.#onFailure(attempt, asStoreFailure(error));
      },
    );
  }

  onFirstAcquired(): void {
    const mayGrow = !this.#wasRefused && this.waiters.size > 1;
    this.#batchSize = mayGrow ? this.#batchSize * BATCH_GROWTH : 1;
    this.#wasRefused = false;
  }

  onFirstRefused(): void {
    this.#batchSize = 1;
    this.#wasRefused = true;
  }

  reset(): void {
    this.#wasRefused = false;
  }

  /** Called when the process exits. Removes the values that attempts in flight may still write to the key. */
  abandon(): void {
    for (const attempt of this.#inFlight ?? []) this.#cleanUp(attempt);
  }

  #onReply(attempt: SentAttempt, outcome: AcquireOutcome): void {
    const { clock, cleaner } = this.context;
    const { waiter, value } = attempt;
    const now = clock.now();
    this.context.attemptTimer.stop(attempt.timing, now);
    if (outcome.isResent === true) cleaner.markInDoubt(value);

    if (outcome.status === 'taken') {
      if (waiter.isRedeeming) this.waiters.setReason({ kind: 'taken', until: now + outcome.remaining });
      this.#giveUp(attempt);
      return;
    }

    const acquisition = acquisitionOf(attempt, outcome, now);
    if (acquisition === undefined) {
      this.#onLeaseMissed(attempt, outcome);
      return;
    }

    this.#inFlight?.delete(attempt);
    this.listener.onAcquired(acquisition, now);
  }

  /** Handles an "acquired" reply that was read after its lease may have expired. */
  #onLeaseMissed(attempt: SentAttempt, outcome: AcquiredOutcome): void {
    const next = recordMissedLease(this.context, attempt, outcome);
    if (next === 'send again') this.#sendAgain(attempt);
    else this.#onFailure(attempt, next);
  }

  #sendAgain(attempt: SentAttempt): void {
    const { store, cleaner } = this.context;
    const { waiter, value } = attempt;

    // The value may still be in the key. Have the cleaner remove it, unless a retry succeeds.
    if (store.isInstant !== true || !waiter.isWaiting) cleaner.markInDoubt(value);
    this.#retry(attempt);
  }

  #onFailure(attempt: SentAttempt, failure: StoreFailure): void {
    const { clock, cleaner } = this.context;
    const { waiter, value } = attempt;
    if (failure.applied === 'unknown') cleaner.markInDoubt(value);

    if (failure instanceof GracePeriodFailure) {
      this.#retry(attempt);
      return;
    }
    if (!waiter.isRedeeming) {
      this.#giveUp(attempt);
      return;
    }

    this.waiters.markTried(waiter);
    this.waiters.recordFailure(failure, redisTimeOf(attempt, clock.now()));
    if (!failure.transient) this.waiters.rejectAll();

    if (waiter.isWaiting && !waiter.triesOnce) clock.setTimer(RETRY_MS, () => this.#retry(attempt), 'process');
    else this.#giveUp(attempt);
  }

  #retry(attempt: SentAttempt): void {
    if (!attempt.waiter.isWaiting) {
      this.#giveUp(attempt);
      return;
    }
    this.#inFlight?.delete(attempt);
    this.send(attempt.waiter, attempt.value);
  }

  /** Ends an attempt that did not get the key. Its waiter then has to wait for its turn in the queue. */
  #giveUp(attempt: SentAttempt): void {
    const { waiter, value } = attempt;
    this.#inFlight?.delete(attempt);
    this.#batchSize = 1;

    // Redeeming a ticket may take two commands. If only the second one has failed, the value is in the key.
    const hasReplacedTicket = waiter.request.ticketToRestore?.expiresAt !== undefined;
    if (hasReplacedTicket || this.context.cleaner.isInDoubt(value)) this.#cleanUp(attempt);

    if (waiter.isRedeeming) {
      waiter.isRedeeming = false;
      this.waiters.markTried(waiter);
      if (waiter.isWaiting && this.waiters.mustFailFast(waiter)) this.waiters.failFast(waiter);
    }
    this.listener.reconcile();
  }

  #cleanUp({ value, waiter }: SentAttempt): void {
    const { options, ticketToRestore } = waiter.request;
    this.context.cleaner.remove({ key: this.key, value, ttl: options.ttl, ticketToRestore });
  }
}
