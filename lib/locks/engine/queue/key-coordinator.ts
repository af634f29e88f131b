import { noteInterrupted } from '../../../api/errors/interrupted-work.js';
import { LockClosedError } from '../../../api/errors/lock-closed.error.js';
import { explainManualHolder } from '../../../api/errors/lock-not-acquired.error.js';
import { Lease, type LeaseListener } from '../lease/lease.js';
import { SILENT_RELEASE_MS } from '../store/lock-store.interface.js';
import { EXCLUSIVE, hasRoom, READERS } from '../store/permits.js';
import { Acquirer } from './acquirer.js';
import type { AcquireListener, Acquisition, QueueContext } from './attempt.js';
import type { KeyQueue } from './backlogs.js';
import { TAKEN } from './wait-reason.js';
import { canShareValue, type WaitRequest } from './wait-request.js';
import { WaiterQueue, type WaiterQueueOwner } from './waiter-queue.js';
import { Waiter } from './waiter.js';
import type { WakeUpKind } from './wake-ups.js';

/**
 * Programs that use a plain `SET NX` on the same key do not join the queue in Redis, so a process that always has a
 * next waiter would starve them. It therefore frees the key for `GAP_MS` every `GAP_INTERVAL_MS` (0.5 % of the time).
 */
const GAP_INTERVAL_MS = 2_000;
const GAP_MS = 10;

/** A listener that is notified when a key gets its first caller, and when its last caller leaves. */
export interface KeyActivityListener {
  onKeyActive(): void;
  onKeyIdle(): void;
}

/**
 * Coordinates the callers of this process that want one key. It owns:
 *
 * - the waiters, in order of arrival;
 * - the leases that the process has in Redis: one, or several if the key has permits or readers;
 * - the acquirer, which gets a lease from Redis for the first waiter.
 *
 * When a holder releases the lock, its lease goes to the next waiter without a command to Redis. The *quantum*, a
 * budget of time and fencing tokens, limits how long that may go on while another process waits.
 *
 * Events update the state and then call `reconcile()`, which decides what to do next from the state alone. So it may be
 * called after any event, and an extra call is harmless.
 *
 * The technique is known as lock cohorting: D. Dice, V. Marathe, N. Shavit, PPoPP 2012.
 */
export class KeyCoordinator implements LeaseListener, AcquireListener, WaiterQueueOwner, KeyQueue {
  readonly #waiters: WaiterQueue;
  readonly #leases: Lease[] = [];
  readonly #acquirer: Acquirer;
  #isActive = false;
  /** When to next leave the key free for programs that use a plain `SET NX`. Unset until the first local hand-over. */
  #nextGapAt: number | undefined;

  constructor(
    readonly key: string,
    private readonly context: QueueContext,
    private readonly listener: KeyActivityListener,
  ) {
    this.#waiters = new WaiterQueue(context, this);
    this.#acquirer = new Acquirer(key, context, this.#waiters, this);
  }

  /** Whether any caller holds the key or waits for it. */
  get isActive(): boolean {
    return this.#isActive;
  }

  get leases(): readonly Lease[] {
    return this.#leases;
  }

  get waiters(): KeyQueue['waiters'] {
    return this.#waiters;
  }

  get waiterCount(): number {
    return this.#waiters.size;
  }

  get activity(): WaiterQueueOwner['activity'] {
    return this.#acquirer.activity;
  }

  get mayBeQueued(): boolean {
    return this.#acquirer.mayBeQueued;
  }

  /** What `acquire()` has returned to the callers that still wait. */
  get acquisitions(): readonly Promise<unknown>[] {
    return this.#waiters.toArray().map(({ result }) => result);
  }

  /** Resolves when the caller has the key, and rejects when it gives up. */
  acquire<T>(request: WaitRequest<T>): Promise<T> {
    this.#activate();
    const waiter = new Waiter(request, this.context);
    this.#enqueue(waiter);
    return waiter.result as Promise<T>;
  }

  /** Rejects waiters because the process shuts down: those that `matches` selects, or all of them. */
  close(matches: (request: WaitRequest) => boolean = () => true): void {
    this.#waiters.rejectAll(({ request }) => (matches(request) ? closedError(request) : undefined));
    this.reconcile();
  }

  refuse(errorOf: (request: WaitRequest) => Error | undefined): void {
    this.#waiters.rejectAll(({ request }) => {
      const error = errorOf(request);
      if (error !== undefined && this.hasManualHolder) explainManualHolder(error);
      return error;
    });
    this.reconcile();
  }

  /**
   * Tries again without waiting for the timer, because the key may be free, or Redis may have handed it to this
   * process.
   */
  wake(kind: WakeUpKind = 'woken'): void {
    this.#acquirer.wake(kind);
  }

  /** Called when the store has reconnected to a server that is in its grace period after a restart or a failover. */
  onGrace(): void {
    this.#waiters.onGrace();
  }

  /**
   * Called on exit. Removes the process's queue entry and pending values, so that Redis does not hand the key to this
   * process.
   */
  abandon(): void {
    this.#acquirer.abandon();
  }

  /** Compares what the process has with what its waiters want, and takes the next step. */
  reconcile(): 'attempt sent' | 'no attempt' {
    // Fast path for a hot key: the waiters are queued behind a local holder, whose release will serve the next one.
    if (this.#isHeldExclusively() && this.#waiters.size > 0 && this.#acquirer.activity === 'idle') {
      this.#waiters.enforceWaitLimits();
      return 'no attempt';
    }

    // 1. Use the leases that the process already has.
    if (this.#leases.length > 0) {
      this.#serveWaiters();
      this.#releaseUnusableLease();
    }

    // 2. Send an attempt for the first remaining waiter, if needed. If no waiter remains, leave the Redis queue.
    const { first } = this.#waiters;
    if (first === undefined) {
      this.#waiters.forgetFailure();
      this.#acquirer.stop();
    } else if (this.#needsOwnLease(first) && this.#acquirer.needsAttemptFor(first)) {
      this.#acquirer.start(first, this.#leases.length);
      return 'attempt sent';
    }

    // 3. If no attempt is in flight or scheduled, reject the waiters that cannot wait for a holder.
    if (this.#acquirer.activity === 'idle') {
      if (!this.#mayAdmitReadersSoon()) this.#waiters.enforceWaitLimits();
      if (this.#leases.length === 0 && this.#waiters.size === 0) this.#deactivate();
    }
    return 'no attempt';
  }

  /** Redis has given this process the key, or one more permit. Starts a lease, and gives it to a waiter. */
  onAcquired(acquisition: Acquisition, now: number): void {
    const { value, sentAt, initialTtl, fencingToken, tokenCount } = acquisition;
    const { key, options, isTransferable } = acquisition.waiter.request;
    const { ttl, renew, permits } = options;

    const waiter = this.#recipientOf(acquisition);
    if (waiter === undefined) {
      this.#undoAcquisition(acquisition);
      return;
    }

    const lease = new Lease(this, this.context, {
      key,
      value,
      ttl,
      renew,
      isTransferable,
      permits,
      sentAt,
      initialTtl,
    });
    lease.quantum.begin(fencingToken, tokenCount, now);
    this.#leases.push(lease);
    this.#waiters.onLeaseStarted(lease);
    this.context.wakeUps.onLeaseStarted();
    this.#waiters.resolve(waiter, lease, lease.quantum.takeToken(now) ?? fencingToken, now);

    // A lease from a hand-off ticket may outlast the caller's `ttl`, so shorten it now. Any earlier, `resolve()` would
    // not have set `minHold`, which the renewal needs. Any later, the caller's code could block the event loop first.
    if (lease.longestTtl > ttl) lease.renewNow();
    if (this.#waiters.size > 0) this.reconcile();
  }

  /** The last holder has left the lease. Returns `false` if no waiter takes it over, so the key has to be released. */
  tryHandOver(lease: Lease, now: number): boolean {
    const next = this.#waiters.first;
    if (next === undefined) return false;

    this.#waiters.recordHoldTime(now);
    if (!lease.accepts(next.request)) return false;

    this.#tryServe(next, lease, now);
    if (lease.permits !== EXCLUSIVE) this.reconcile();
    return true;
  }

  onLeaseEnded(lease: Lease): void {
    this.#removeLease(lease);
    this.reconcile();
  }

  onLeaseLost(lease: Lease): void {
    this.#removeLease(lease);
    this.context.releaser.onLost(lease);
    this.reconcile();
  }

  // Arrival of a waiter

  #enqueue(waiter: Waiter): void {
    // 1. Add the waiter to the local queue, and reconcile. That may already serve or reject the waiter.
    this.#join(waiter);
    const hasCausedAttempt = this.reconcile() === 'attempt sent' || waiter.isRedeeming;
    if (!waiter.isWaiting) return;

    // 2. If an attempt was sent, the waiter stays queued for the reply. The waiter's timers are set after the attempt
    //    was sent, because setting them first would delay it.
    if (hasCausedAttempt) {
      const isOwnAttempt = waiter === this.#waiters.first || waiter.isRedeeming;
      this.#waiters.setTimeLimits(waiter, isOwnAttempt ? 'own attempt' : 'any reply');
      return;
    }

    // 3. Otherwise, reject a waiter that cannot wait for a holder, unless a later reply from Redis may give it the key.
    if (this.#waiters.mustFailFast(waiter) && !this.#tryKeepForReply(waiter)) return;
    this.#waiters.setTimeLimits(waiter, this.#mayEnterOnReply(waiter) ? 'any reply' : 'holder');
  }

  #join(waiter: Waiter): void {
    const { signal } = waiter.request.options;
    if (signal?.aborted === true) waiter.reject(signal.reason);
    else this.#waiters.add(waiter);

    // After an event-loop stall, a lease may have expired although its timer has not fired yet. Check that now, so that
    // a caller that only tries once is not rejected because of an expired lease.
    if (waiter.triesOnce) {
      for (const lease of [...this.#leases]) lease.checkDeadline();
    }

    // A caller skips the queue if it has a hand-off ticket or has reserved the key, because either may expire soon.
    if (waiter.isRedeeming && waiter.isWaiting) this.#acquirer.redeem(waiter);
  }

  // Waiters that cannot wait for a holder: those with a single try, and those beyond `maxWaiters`

  onBecameSingleTry(waiter: Waiter): void {
    if (waiter.isRedeeming) return;
    if (!this.#tryKeepForReply(waiter)) this.reconcile();
  }

  /** Keeps the waiter if a reply from Redis may still give it the key. Otherwise rejects it, and returns `false`. */
  #tryKeepForReply(waiter: Waiter): boolean {
    if (!this.#mayEnterOnReply(waiter)) {
      this.#waiters.failFast(waiter);
      return false;
    }

    this.#refreshLastReplyFor(waiter);
    return true;
  }

  /** True if a later reply from Redis may give this waiter the key, without waiting for a holder to release it. */
  #mayEnterOnReply(waiter: Waiter): boolean {
    const { first, reason } = this.#waiters;
    const { permits } = waiter.request.options;

    switch (this.#acquirer.activity) {
      case 'idle':
        return permits === READERS && this.#mayAdmitReadersSoon();
      case 'attempting':
        return true;
      case 'sleeping':
        if (first === undefined || reason.kind !== 'taken') return true;
        // The first waiter gets the key first. So this waiter only has a chance if the two can share the key.
        return hasRoom([first.request.options.permits], permits);
    }
  }

  /** Sends a new attempt if needed, so that the waiter is not rejected based on a reply that predates its call. */
  #refreshLastReplyFor(waiter: Waiter): void {
    if (this.#acquirer.activity !== 'sleeping') return;

    const { kind } = this.#waiters.reason;
    // After a tie on a quorum, a retry is already scheduled. An earlier one would collide with other processes again.
    if (kind === 'tie') return;
    if (waiter.triesOnce || kind === 'taken') this.#acquirer.attempt();
  }

  // Local hand-overs

  /** Serves waiters in order, until the first one cannot use any lease of this process. */
  #serveWaiters(): void {
    for (let next = this.#waiters.first; next !== undefined; next = this.#waiters.first) {
      const lease = this.#findLeaseFor(next);
      if (lease === undefined) return;

      const now = this.context.clock.now();
      // If the lease has expired, `isHeldAt()` removes it from `#leases`. Another lease may still suit the waiter.
      if (!lease.isHeldAt(now)) continue;
      if (!this.#tryServe(next, lease, now)) return;
    }
  }

  /**
   * Gives the lease to the waiter if the lease's budget for local hand-overs (its quantum) allows that. Otherwise ends
   * the quantum.
   */
  #tryServe(waiter: Waiter, lease: Lease, now: number): boolean {
    if (lease.permits === EXCLUSIVE) this.#nextGapAt ??= now + GAP_INTERVAL_MS;

    const fencingToken = lease.takeToken(now);
    if (fencingToken === undefined) {
      this.#endQuantum(lease, waiter, now);
      return false;
    }

    this.#waiters.resolve(waiter, lease, fencingToken, now);

    // Ask Redis for more fencing tokens and time early, so that the reply arrives before the current ones run out.
    const { quantum } = lease;
    const expectsToKeepKey = quantum.demand === 'none' && !this.#isGapDue(lease, now);
    if (quantum.isRequestDue(now) && expectsToKeepKey) lease.requestNextQuantum(this.#waiters.size);
    return true;
  }

  /**
   * Called when the budget for local hand-overs is used up. Frees the key briefly, releases it to another process, or
   * requests a new budget.
   */
  #endQuantum(lease: Lease, next: Waiter, now: number): void {
    const { releaser, monitor } = this.context;
    const { quantum } = lease;

    if (this.#isGapDue(lease, now)) {
      this.#nextGapAt = now + GAP_INTERVAL_MS;
      this.#acquirer.pause(GAP_MS);
      releaser.releaseInBackground(lease, SILENT_RELEASE_MS);
      return;
    }

    if (quantum.demand === 'none') {
      if (!quantum.isRequestPending) lease.requestNextQuantum(this.#waiters.size);
      return;
    }

    if (quantum.demand === 'waiting') monitor.relayed({ keys: [lease.key], label: next.request.options.label });
    releaser.releaseInBackground(lease);
  }

  #isGapDue(lease: Lease, now: number): boolean {
    return lease.permits === EXCLUSIVE && now >= (this.#nextGapAt ?? Infinity);
  }

  // Leases

  get hasManualHolder(): boolean {
    return this.#leases.some(({ holders }) => holders.some(({ isHeldManually }) => isHeldManually));
  }

  #isHeldExclusively(): boolean {
    const lease = this.#leases[0];
    return lease?.permits === EXCLUSIVE && lease.holders.length > 0;
  }

  /** True if a lease that readers share is awaiting more fencing tokens from Redis, which would let more readers in. */
  #mayAdmitReadersSoon(): boolean {
    return this.#leases.some(({ permits, quantum }) => permits === READERS && quantum.isRequestPending);
  }

  /** Whether the waiter should get a lease from Redis now, instead of waiting for one that the process has. */
  #needsOwnLease(waiter: Waiter): boolean {
    const lease = this.#leases[0];
    if (lease === undefined) return true;
    if (lease.permits === EXCLUSIVE) return false;

    const { permits } = waiter.request.options;
    if (permits === READERS) return this.#findLeaseFor(waiter) === undefined;
    // A writer joins the queue in Redis even while local readers hold the key. Otherwise later readers would pass it.
    return permits === EXCLUSIVE || this.#leases.length < permits;
  }

  #findLeaseFor(waiter: Waiter): Lease | undefined {
    for (const lease of this.#leases) {
      if (lease.accepts(waiter.request)) return lease;
    }
    return undefined;
  }

  /**
   * Picks the waiter that gets a newly acquired lease. That is normally the waiter for which the lease was acquired. If
   * that waiter gave up, or a caller with `isReturning` has gone ahead of it, the first waiter gets the lease, provided
   * that it fits.
   */
  #recipientOf({ waiter }: Acquisition): Waiter | undefined {
    const { first } = this.#waiters;
    if (first === waiter || first === undefined) return first;

    const isNextInLine = waiter.request.redeem === undefined && waiter.request.options.permits === EXCLUSIVE;
    const wasPassed = isNextInLine && first.request.options.isReturning === true;
    if (waiter.isWaiting && !wasPassed) return waiter;

    const hasSameTtl = first.request.options.ttl === waiter.request.options.ttl;
    return hasSameTtl && canShareValue(waiter.request, first.request) ? first : undefined;
  }

  /** Undoes an acquisition that no waiter can use. */
  #undoAcquisition({ waiter, value }: Acquisition): void {
    const { key, options, ticketToRestore } = waiter.request;

    // If the acquisition used a hand-off ticket, the cleaner puts the ticket back into the key, so the key stays taken.
    if (ticketToRestore !== undefined) this.#waiters.setReason(TAKEN);
    this.context.cleaner.remove({ key, value, ttl: options.ttl, ticketToRestore });
    this.reconcile();
  }

  /**
   * Releases one lease that has no holder and does not fit the first waiter. The release calls `reconcile()` again,
   * which finds the next such lease.
   */
  #releaseUnusableLease(): void {
    const { first } = this.#waiters;
    for (const lease of this.#leases) {
      const fitsFirstWaiter = first !== undefined && lease.accepts(first.request);
      if (lease.isIdle && !fitsFirstWaiter) {
        this.context.releaser.releaseInBackground(lease);
        return;
      }
    }
  }

  #removeLease(lease: Lease): void {
    this.#acquirer.recordTokensUsed(lease.quantum.served);
    this.#leases.splice(this.#leases.indexOf(lease), 1);
    if (this.#leases.length === 0) this.#waiters.onLastLeaseEnded();
  }

  // Life cycle

  #activate(): void {
    if (this.#isActive) return;
    this.#isActive = true;
    this.listener.onKeyActive();
  }

  #deactivate(): void {
    if (!this.#isActive) return;
    this.#isActive = false;
    this.#waiters.reset();
    this.#nextGapAt = undefined;
    this.listener.onKeyIdle();
  }
}

/** Creates the shutdown error. A request that holds another lock is marked as interrupted: it is not safe to retry. */
function closedError({ key, options }: WaitRequest): LockClosedError {
  const error = new LockClosedError(key);
  if (options.client === 'holds a lock') noteInterrupted(error);
  return error;
}
