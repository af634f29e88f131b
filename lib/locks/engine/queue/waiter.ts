import { COMMAND_TIMEOUT_MS, GRACE_MS, GRANT_MS, MAX_GRACE_DELAY_MS } from '../../../api/constants.js';
import { listenForAbort, stopListening, type AbortHandler } from '../../../util/abort-listeners.js';
import type { ListLinks } from '../../../util/intrusive-list.js';
import { invariant } from '../../../util/invariant.js';
import { steadyNow, type Timer } from '../../../util/time/clock.js';
import { Stopwatch } from '../../../util/time/stopwatch.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import type { HandOver } from '../context/lock-monitor.interface.js';
import type { Lease } from '../lease/lease.js';
import type { StoreFailure } from '../store/store-failure.js';
import type { Timing } from './attempt-timer.js';
import type { WaitReason } from './wait-reason.js';
import type { WaitRequest } from './wait-request.js';

/** Is notified when a waiting caller times out, its signal aborts, or its client hangs up. */
export interface WaiterListener {
  onTimeout(waiter: Waiter): void;
  onAbort(waiter: Waiter, reason: unknown): void;
  onHangUp(waiter: Waiter): void;
}

/** The time limit for a waiter whose first reply will be the reply to another caller's attempt. */
export interface FirstTry {
  readonly timing: Timing;
  /** When the waiter stops waiting for its first reply, by `Clock.now()`. Event-loop stalls postpone that moment. */
  readonly endsAt: number;
}

/**
 * One caller that waits for a key. It is settled once, by `resolve()` or `reject()`.
 *
 * It gives up when its `wait` ends, or earlier if Redis takes too long to answer its only try or to recover from a
 * failure. `wait` is measured in real time, while the time allowed for Redis excludes event-loop stalls.
 */
export class Waiter implements ListLinks<Waiter>, AbortHandler {
  /** Resolves with what the request's `hold()` returns. */
  readonly result: Promise<unknown>;
  previous: Waiter | undefined;
  next: Waiter | undefined;
  /** How this caller gets the key, for lock events. It stays `'local'` unless an attempt is sent for this caller. */
  handOver: HandOver = 'local';

  /** True if the caller gives up as soon as it finds the key taken. */
  triesOnce: boolean;
  /** True if the caller has no time to wait for a holder: it passed `wait: 0`, or its `wait` ended before a reply. */
  hasNoWait: boolean;
  /**
   * True while the caller is trying to get the key with a hand-off ticket, or after its multi-key call has reserved it.
   */
  isRedeeming: boolean;

  /**
   * Set by the queue while the caller awaits its first reply from Redis. The caller's own attempt needs no time limit
   * here, because the store times it out.
   */
  firstTry: FirstTry | 'own attempt' | undefined;
  /** How many attempts the process had sent for the key when this caller arrived. */
  attemptsAtArrival = 0;
  /** How many of this caller's leases expired during an event-loop stall, before the "acquired" reply was read. */
  missedLeases = 0;
  /** How many milliseconds the caller lost to event-loop stalls. Set when it times out. */
  blockedMs = 0;
  #onResolve!: (held: unknown) => void;
  #onReject!: (reason: unknown) => void;
  #isWaiting = true;
  #waitTimer: Timer;
  /** When the `wait` ends, by `steadyNow()`. */
  #deadline = Infinity;
  /** The `#deadline` from before `becomeSingleTry()`, which `tryResumeWait()` restores. */
  #suspendedDeadline = -Infinity;
  /** By how much event-loop stalls have delayed the caller's timeouts so far. */
  #stalledMs = 0;
  /** Whether the grace period after a restart or a failover has delayed the caller before. */
  #hasMetGrace = false;
  #redisStopwatch: Stopwatch | undefined;
  #listener: WaiterListener | undefined;

  constructor(
    readonly request: WaitRequest,
    private readonly context: Pick<EngineContext, 'store' | 'clock' | 'recovery'>,
  ) {
    this.result = new Promise((resolve, reject) => {
      this.#onResolve = resolve;
      this.#onReject = reject;
    });
    this.hasNoWait = request.options.wait === 0;
    this.triesOnce = this.hasNoWait || request.triesOnce === true;
    this.isRedeeming = request.redeem !== undefined;
  }

  get isWaiting(): boolean {
    return this.#isWaiting;
  }

  /** When the call began, by `steadyNow()`. */
  get calledAt(): number {
    return this.request.options.calledAt ?? this.request.requestedAt;
  }

  /** True if the caller stays for its first reply from Redis, even if its `wait` ends before that. */
  get isOwedFirstTry(): boolean {
    return !this.hasNoWait && this.request.isRetry !== true;
  }

  /** True if Redis may hand the key straight to this process on a release, so the process need not compete for it. */
  get acceptsGrant(): boolean {
    return this.request.isTransferable && this.request.options.ttl > GRANT_MS;
  }

  /** Milliseconds until the caller gives up. */
  get timeLeft(): number {
    return Math.min(this.#deadline - steadyNow(this.context.clock), this.#redisStopwatch?.leftMs ?? Infinity);
  }

  /**
   * For how many more ms grace periods after restarts or failovers may delay the caller. Event-loop stalls do not
   * count.
   */
  get graceDelayLeft(): number {
    const { requestedAt, options, stopwatch } = this.request;
    const stalledMs = stopwatch?.blockedMs ?? this.#stalledMs;
    return requestedAt + options.wait + stalledMs + MAX_GRACE_DELAY_MS - steadyNow(this.context.clock);
  }

  arrivedBefore(attemptNumber: number): boolean {
    return this.attemptsAtArrival < attemptNumber;
  }

  /**
   * Notifies `listener` of a timeout or an abort. With `wait: 0`, the caller times out after `commandTimeout`. That
   * needs no timer if an attempt was sent for this caller, because the store times the attempt out. The exception is
   * the grace period after a restart or a failover.
   */
  watch(listener: WaiterListener, hasOwnAttempt: boolean, reason: WaitReason): void {
    const { store, recovery } = this.context;
    const { key, options } = this.request;
    this.#listener = listener;

    if (options.wait > 0) this.#waitUntil(this.request.requestedAt + options.wait);
    else if (!hasOwnAttempt) this.giveUpWithin(store.commandTimeout);
    else if (recovery.graceEndsIn(key) > 0) this.onGrace();
    if (reason.kind === 'failure') this.updateDeadline(reason);

    const { signal } = options;
    if (signal === undefined) return;

    try {
      listenForAbort(signal, this);
    } catch (error) {
      // `options.signal` is not a working `AbortSignal`. Reject the caller with the error.
      listener.onAbort(this, error);
    }
  }

  /**
   * Also notifies the listener when the caller's client hangs up. Returns `false` if the client has done so already.
   */
  tryWatchClient(): boolean {
    const hangUp = this.request.options.signal?.hangUp;
    if (hangUp?.aborted === true) return false;

    hangUp?.addEventListener('abort', this);
    return true;
  }

  /** Starts the `backendWait` limit when the store begins to fail, and removes it when the store recovers. */
  updateDeadline(reason: WaitReason): void {
    const { options, requestedAt } = this.request;
    if (this.hasNoWait) return;

    this.#stopRedisStopwatch();
    if (reason.kind !== 'failure') return;

    const failingForMs = steadyNow(this.context.clock) - Math.max(reason.since, requestedAt);
    this.giveUpWithin(options.backendWait - failingForMs);
    this.countStallsDuringOutage(reason.since, reason.failure);
  }

  /**
   * Makes event-loop stalls count towards `backendWait` while Redis is known to be down. Normally they do not. But the
   * retries of many waiters can themselves stall a busy process, which would postpone their timeouts again and again.
   */
  countStallsDuringOutage(since: number, { certainUntil: until, outageMs }: StoreFailure): void {
    const { options, requestedAt } = this.request;
    // A stall also delays reconnecting, so Redis may be back without this process knowing. To avoid failing the caller
    // in that case, keep excluding stalls from `backendWait` until Redis was actually seen to be down for that long.
    if (this.hasNoWait || outageMs < options.backendWait) return;

    const failingForMs = until - Math.max(since, requestedAt);
    this.#redisStopwatch?.countAllUntil(until + this.context.clock.jumpedMs, options.backendWait - failingForMs);
  }

  /** Times the caller out after `ms`, not counting event-loop stalls. An earlier deadline still applies. */
  giveUpWithin(ms: number): void {
    if (ms >= this.timeLeft) return;

    this.#stopRedisStopwatch();
    const onLimit = (): void => this.#timeOut(stopwatch.blockedMs);
    const stopwatch = new Stopwatch(this.context.clock, ms, { keepAlive: 'process', onLimit });
    this.#redisStopwatch = stopwatch;
  }

  /**
   * Called during the grace period after a restart or a failover, in which the store holds attempts back and its
   * command timeout does not run. A caller that relies on that timeout gets its own time limit here.
   *
   * If the limit is reached during a grace period, the caller times out. Otherwise the caller still waits for its
   * reply, but times out at once if another grace period begins.
   */
  onGrace(): void {
    if (this.timeLeft < Infinity) return;

    // Event-loop stalls must not count against the limit, but no timer has measured them for this caller. So at its
    // first grace period, estimate them as the time spent beyond `wait` and one command timeout. This uses the default
    // timeout, because a configured `commandTimeout` may be so long that it would hide the stall.
    const { clock, recovery } = this.context;
    const { key, requestedAt, options } = this.request;
    const overMs = steadyNow(clock) - requestedAt - options.wait - COMMAND_TIMEOUT_MS;
    if (!this.#hasMetGrace) this.#stalledMs = Math.max(this.#stalledMs, overMs);
    this.#hasMetGrace = true;

    const onLimit = (): void => {
      if (recovery.graceEndsIn(key) > 0) this.#timeOut(stopwatch.blockedMs);
      else this.#stopRedisStopwatch();
    };
    const stopwatch = new Stopwatch(clock, this.graceDelayLeft, { keepAlive: 'process', onLimit });
    this.#redisStopwatch = stopwatch;
  }

  /**
   * Undoes `becomeSingleTry()` for a caller whose `backendWait` had run out. Returns `false` if its `wait` is over too.
   */
  tryResumeWait(): boolean {
    if (steadyNow(this.context.clock) >= this.#suspendedDeadline) return false;

    this.triesOnce = false;
    this.hasNoWait = false;
    this.#stopTimers();
    this.#waitUntil(this.#suspendedDeadline);
    this.#suspendedDeadline = -Infinity;
    return true;
  }

  /** Treats a caller whose time is up as if it had passed `wait: 0`, and gives Redis `ms` more to reply. */
  becomeSingleTry(ms: number): void {
    if (!this.triesOnce) this.#suspendedDeadline = this.#deadline;
    this.triesOnce = true;
    this.hasNoWait = true;
    this.blockedMs = 0;
    this.#deadline = Infinity;
    this.giveUpWithin(ms);
  }

  /** The listener for the caller's abort signal, and for its `hangUp`. */
  handleEvent(): void {
    const { signal } = this.request.options;
    if (signal?.hangUp?.aborted === true && !signal.aborted) this.#listener?.onHangUp(this);
    else this.#listener?.onAbort(this, signal?.reason);
  }

  resolve(lease: Lease, fencingToken: number, at: number): void {
    this.#settle();
    this.#onResolve(this.request.hold(lease, fencingToken, at, this.handOver));
  }

  reject(reason: unknown): void {
    this.#settle();
    this.#onReject(reason);
  }

  #waitUntil(deadline: number): void {
    const { clock } = this.context;
    this.#deadline = deadline;
    if (this.#deadline === Infinity) return;

    this.#waitTimer = clock.setTimerAt(this.#deadline + clock.jumpedMs, () => this.#onWaitOver(), 'process', 'steady');
  }

  /** Times the caller out, but first reads the replies that have already arrived. One of them may say "acquired". */
  #onWaitOver(): void {
    const { clock, recovery } = this.context;
    const { key, options } = this.request;

    // Nobody gets a lock during the grace period after a restart or a failover, so all waiters compete at its end. To
    // make up for that, a caller's `wait` begins again at the end of the period, limited to `GRACE_MS`.
    const regainedMs = recovery.graceEndsIn(key) + Math.min(options.wait, GRACE_MS);
    const extraMs = Math.min(regainedMs, this.graceDelayLeft);
    if (extraMs >= 1) {
      this.#hasMetGrace = true;
      this.#waitUntil(steadyNow(clock) + extraMs);
      return;
    }

    // Estimate the event-loop stall from how late this timer fired. A call with several steps (such as several keys)
    // uses its stopwatch instead, because earlier steps that ran past the deadline would look like a stall.
    const blockedMs = this.request.stopwatch?.blockedMs ?? steadyNow(clock) - this.#deadline;

    clock.afterReads(() => {
      if (this.#waitTimer !== undefined) this.#timeOut(blockedMs);
    });
  }

  #timeOut(blockedMs: number): void {
    this.blockedMs = blockedMs;
    this.#stalledMs += blockedMs;
    this.#stopTimers();
    this.#listener?.onTimeout(this);
  }

  #stopRedisStopwatch(): void {
    this.#redisStopwatch?.stop();
    this.#redisStopwatch = undefined;
  }

  #stopTimers(): void {
    this.context.clock.clearTimer(this.#waitTimer);
    this.#waitTimer = undefined;
    this.#stopRedisStopwatch();
  }

  #settle(): void {
    invariant(this.#isWaiting, 'a waiter is settled once');
    this.#isWaiting = false;

    this.#stopTimers();
    const { signal } = this.request.options;
    if (signal !== undefined) stopListening(signal, this);
    signal?.hangUp?.removeEventListener('abort', this);
    this.#listener = undefined;
  }
}
