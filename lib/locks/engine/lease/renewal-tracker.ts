import { DRIFT_FACTOR, DRIFT_FIXED_MS } from '../../../api/constants.js';
import type { Stopwatch } from '../../../util/time/stopwatch.js';
import type { RenewOutcome } from '../store/lock-store.interface.js';
import type { StoreFailure } from '../store/store-failure.js';
import type { LeaseInit, Loss } from './lease.interface.js';

/** Renewing after a third of the `ttl` leaves two thirds for retries. */
const RENEWALS_PER_TTL = 3;
/** After a failure, the next renewal follows within a twelfth of the `ttl`. */
const RETRIES_PER_TTL = 12;
const MIN_RETRY_MS = 10;

/**
 * The fraction of the `ttl` that Redis should be given to confirm a renewal. If Redis had less time than this because
 * of an event-loop stall, a lost lease is blamed on the stall.
 */
const FAIR_SHARE_OF_TTL = 1 / 6;

/** Whether a renewal only ever extends the lease, or also shortens a lease that is longer. */
export type RenewalMode = 'at least' | 'exactly';

/** A command that makes a lease last `ttl` ms from the moment that Redis executes it. */
export interface Renewal {
  /** The renewal's position among the renewals of its lease, starting at 1. */
  readonly sequence: number;
  readonly sentAt: number;
  readonly ttl: number;
  /** Whether the renewal also shortens a lease that has more than `ttl` left. */
  readonly shortens: boolean;
}

const NO_RENEWALS: readonly Renewal[] = [];

/**
 * The earliest time at which Redis may expire a key, given when the command that set its `ttl` was sent. Allows for
 * drift between the two clocks.
 */
export function leaseDeadline(sentAt: number, ttl: number): number {
  return sentAt + ttl - ttl * DRIFT_FACTOR - DRIFT_FIXED_MS;
}

/** The `ttl` that a command sent at `sentAt` needs for this deadline. The inverse of `leaseDeadline()`. */
export function ttlUntil(sentAt: number, deadline: number): number {
  return Math.ceil((deadline - sentAt + DRIFT_FIXED_MS) / (1 - DRIFT_FACTOR));
}

/**
 * Calculates a lease's deadline and its next renewal time from the renewals that were sent and confirmed. It sends
 * nothing and has no timers. All times are on the monotonic clock.
 *
 * Replies may be lost, and Redis may execute a resent renewal out of order. The deadline therefore assumes the worst:
 * a renewal that extends the lease counts once it is confirmed, and one that shortens it counts as soon as it is sent.
 */
export class RenewalTracker {
  /** How long each renewal makes the lease last, in ms. */
  ttl: number;
  /** The longest time for which Redis may keep the key. Exceeds `ttl` until Redis has confirmed a shortening. */
  longestTtl: number;
  /** The lease's deadline, by `Clock.now()`. From then on, Redis may have expired the key. */
  validUntil: number;
  /**
   * Whether Redis may keep the key for longer than `ttl`, so that the next renewal has to shorten it. That happens when
   * the holder has lowered the `ttl`, or when the Redis clock was set back.
   */
  needsShortening: boolean;
  /** Whether the key may still have a hand-off ticket's expiry, beyond `ttl`. A confirmed renewal clears this. */
  hasTicketExpiry: boolean;

  #lastSentSequence = 0;
  #lastConfirmedSequence = 0;
  /** Renewals that shorten the lease, and that Redis may still execute. */
  #pendingShortenings = NO_RENEWALS;
  /** The `ttl` of the last command that Redis has confirmed. */
  #confirmedTtl: number;
  /** Why the last renewal failed, to explain a later loss. Cleared by the next confirmed renewal. */
  #lastFailure: StoreFailure | undefined;

  constructor({ ttl, initialTtl = ttl, sentAt }: LeaseInit) {
    this.ttl = ttl;
    this.longestTtl = initialTtl;
    this.hasTicketExpiry = initialTtl > ttl;
    this.needsShortening = this.hasTicketExpiry;
    this.#confirmedTtl = initialTtl;
    this.validUntil = leaseDeadline(sentAt, initialTtl);
  }

  get hasUnconfirmedRenewal(): boolean {
    return this.#lastSentSequence > this.#lastConfirmedSequence;
  }

  nextRenewalAt(now: number): number {
    return now + this.#delayAt(now, RENEWALS_PER_TTL);
  }

  nextRetryAt(now: number): number {
    return now + this.#delayAt(now, RETRIES_PER_TTL);
  }

  /** By how many ms the confirmation of a renewal is overdue, or 0. */
  lagAt(now: number): number {
    // After the `ttl` was raised, as for a hand-off, the deadline is based on the old `ttl` until Redis confirms.
    const ttl = Math.min(this.ttl, this.#confirmedTtl);
    const lastRenewedAt = this.validUntil - leaseDeadline(0, ttl);
    return Math.max(0, now - lastRenewedAt - ttl / RENEWALS_PER_TTL);
  }

  setTtl(ttl: number): void {
    this.ttl = ttl;
    this.needsShortening = this.longestTtl > ttl;
  }

  /** Records a renewal that is about to be sent, and returns it with the `ttl` to send. */
  onSent(sentAt: number, requestedTtl: number, mode: RenewalMode): Renewal {
    const shortens = mode === 'exactly';
    // Once confirmed, this renewal's `ttl` determines the deadline. A renewal that should only extend the lease must
    // not make the deadline earlier, so it sends at least the longest `ttl` so far.
    const ttl = shortens ? requestedTtl : Math.max(requestedTtl, this.longestTtl);

    this.longestTtl = Math.max(ttl, this.longestTtl);
    this.#lastSentSequence += 1;
    const renewal = { sequence: this.#lastSentSequence, sentAt, ttl, shortens };

    // Apply a shortening to the deadline right away, because Redis may execute it even if its reply is lost.
    if (shortens) {
      this.#pendingShortenings = [...this.#pendingShortenings, renewal];
      this.validUntil = Math.min(this.validUntil, leaseDeadline(sentAt, ttl));
    }
    return renewal;
  }

  /**
   * A request for the next quantum (more fencing tokens and time for local hand-overs) also renews the lease. Returns
   * that renewal, with the last sequence number.
   */
  quantumRenewal(sentAt: number): Renewal {
    return { sequence: this.#lastSentSequence, sentAt, ttl: this.ttl, shortens: false };
  }

  /** Records that Redis has executed the renewal, or never will. */
  onSettled(renewal: Renewal): void {
    if (this.#pendingShortenings.length === 0) return;
    this.#pendingShortenings = this.#pendingShortenings.filter((other) => other !== renewal);
  }

  onFailed(renewal: Renewal, failure: StoreFailure): void {
    this.#lastFailure = failure;
    if (failure.applied === 'no') this.onSettled(renewal);
  }

  /**
   * Sets the deadline from a renewal that Redis has confirmed. Returns `false` if a newer one was confirmed before.
   *
   * @param outcome `undefined` if the reply does not say whether the lease in Redis was longer than `ttl`.
   */
  tryConfirm({ sequence, sentAt, ttl, shortens }: Renewal, outcome?: RenewOutcome): boolean {
    if (sequence < this.#lastConfirmedSequence) return false;

    this.#lastConfirmedSequence = sequence;
    this.#lastFailure = undefined;
    this.#confirmedTtl = ttl;
    this.hasTicketExpiry = false;

    // Replace the previous deadline even if it was later, because the Redis clock may have changed. Redis may still
    // execute a pending renewal that shortens the lease, so apply its `ttl` too, from the later of the two send times.
    this.validUntil = this.#pendingShortenings.reduce(
      (earliest, other) => Math.min(earliest, leaseDeadline(Math.max(sentAt, other.sentAt), other.ttl)),
      leaseDeadline(sentAt, ttl),
    );

    if (shortens && sequence === this.#lastSentSequence) this.longestTtl = ttl;

    // If this process has sent a longer `ttl` itself, the outcome `'longer'` is expected, and is ignored.
    const hasSentLongerTtl = this.longestTtl > this.ttl;
    if (outcome !== undefined && !hasSentLongerTtl) this.needsShortening = outcome === 'longer';
    return true;
  }

  /**
   * Explains why the deadline has passed.
   *
   * @param sinceDue The time since the unconfirmed renewal was due, or `undefined` if all renewals are confirmed.
   */
  explainLoss(autoRenews: boolean, sinceDue: Pick<Stopwatch, 'elapsedMs' | 'blockedMs'> | undefined): Loss {
    const failure = this.#lastFailure;
    const cause = failure?.cause ?? failure;
    const expired: Loss = { reason: 'expired', failure: `the lease was ${this.ttl} ms`, cause };
    if (!autoRenews) return { ...expired, detail: 'not renewed' };

    // If every renewal was confirmed, Redis is not to blame: the process stalled before it could send the next one.
    const stalled: Loss = { ...expired, detail: 'stood still' };
    if (sinceDue === undefined) return stalled;

    const fairMs = this.ttl * FAIR_SHARE_OF_TTL;
    const wasBlocked = failure === undefined && sinceDue.blockedMs >= fairMs;
    if (wasBlocked && sinceDue.elapsedMs < fairMs) return stalled;

    const detail = wasBlocked ? 'unreachable or stood still' : undefined;
    return { reason: 'unreachable', detail, cause, failure: failure?.publicMessage, fullFailure: failure?.message };
  }

  /**
   * The delay until the next renewal: a fraction of `ttl`, and at most half the time left. A lower limit keeps renewals
   * from running in a tight loop near the deadline.
   */
  #delayAt(now: number, renewalsPerTtl: number): number {
    const { ttl } = this;
    const delay = Math.min(ttl / renewalsPerTtl, (this.validUntil - now) / 2);

    const shortestTtl = this.#pendingShortenings.reduce((shortest, other) => Math.min(shortest, other.ttl), ttl);
    return Math.max(delay, shortestTtl / RETRIES_PER_TTL, MIN_RETRY_MS);
  }
}

/** The loss to report when Redis replies that the key no longer holds the value. */
export function lossOf(outcome: 'expired' | 'stolen'): Loss {
  return outcome === 'expired' ? { reason: outcome, detail: 'gone' } : { reason: outcome };
}
