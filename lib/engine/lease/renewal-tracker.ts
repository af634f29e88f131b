import { DRIFT_FACTOR, DRIFT_FIXED_MS } from '../../redis-lock.constants.js';
import type { StoreFailure } from '../store/store-failure.js';
import type { LeaseInit, Loss } from './lease.interface.js';

/** After a failed renewal, two more chances are left. */
const RENEWALS_PER_TTL = 3;
/** A failed renewal is repeated sooner. */
const RETRIES_PER_TTL = 12;
const MIN_RETRY_MS = 10;

/** If a process notices the end of a lease this much later, it was blocked or suspended. */
const LATE_MS = 50;

/** A command that makes a lease last `ttl` milliseconds from when Redis executes it. */
export interface Renewal {
  /** Its number among the commands for the lease, from 1. */
  readonly sequence: number;
  /** On the monotonic clock. */
  readonly sentAt: number;
  readonly ttl: number;
  /** Whether it also ends a longer lease after `ttl`. */
  readonly shortens: boolean;
}

const NONE: readonly Renewal[] = [];

/**
 * When a lease may end at the earliest, on the monotonic clock. `sentAt`: when the command that started it was sent.
 */
export function leaseDeadline(sentAt: number, ttl: number): number {
  return sentAt + ttl - ttl * DRIFT_FACTOR - DRIFT_FIXED_MS;
}

/**
 * Calculates until when a lease is safe, from the commands that were sent and confirmed. Decides when to renew it, and
 * explains why it ended. All times are on the monotonic clock.
 */
export class RenewalTracker {
  /** How long each renewal makes the lease last, in ms. */
  ttl: number;
  /** How long Redis may keep the key, in ms: a shorter lease may not have arrived there. */
  longestTtl: number;
  validUntil: number;
  /** How many renewals were sent. */
  sent = 0;
  /** The number of the last renewal that was confirmed. */
  #confirmed = 0;
  /** Renewals that shorten the lease, and that Redis may still execute. */
  #shortenings = NONE;
  /**
   * Whether the next renewal has to shorten the lease. Redis may keep the key for longer than the `ttl`: a longer one was
   * given up, or the clock of Redis was set back.
   */
  shortens: boolean;
  /** How long Redis keeps the key before the first renewal is confirmed; `undefined` from then on. */
  #initialTtl: number | undefined;
  /** Why the last renewal failed. */
  #trouble: StoreFailure | undefined;

  constructor({ ttl, initialTtl, sentAt }: LeaseInit) {
    this.ttl = ttl;
    this.longestTtl = Math.max(ttl, initialTtl ?? 0);
    this.shortens = this.longestTtl > ttl;
    this.#initialTtl = initialTtl;
    this.validUntil = leaseDeadline(sentAt, this.#length);
  }

  /** `false` for a lease that another process has passed on, until its first renewal is confirmed. */
  get isConfirmed(): boolean {
    return this.#initialTtl === undefined;
  }

  /** When to renew next. */
  nextAfter(now: number): number {
    return this.#after(now, RENEWALS_PER_TTL);
  }

  /** When to try again after a failure. */
  retryAfter(now: number): number {
    return this.#after(now, RETRIES_PER_TTL);
  }

  /** Milliseconds since a renewal should have been confirmed, or 0. */
  lagAt(now: number): number {
    const confirmedAt = this.validUntil - leaseDeadline(0, this.ttl);
    return Math.max(0, now - confirmedAt - this.ttl / RENEWALS_PER_TTL);
  }

  /** Sets the `ttl` of later renewals. */
  useTtl(ttl: number): void {
    this.ttl = ttl;
    this.shortens = this.longestTtl > ttl;
  }

  /**
   * Notes that a renewal is sent. If it shortens the lease, that counts at once, because the reply may get lost. Otherwise
   * it asks for no less than those before it. So its reply says that the lease lasts as long as the holder believes.
   */
  onSent(sentAt: number, least: number, shortens: boolean): Renewal {
    const ttl = shortens ? least : Math.max(least, this.longestTtl);
    this.longestTtl = Math.max(ttl, this.longestTtl);
    this.sent += 1;
    const renewal = { sequence: this.sent, sentAt, ttl, shortens };
    if (shortens) {
      this.#shortenings = [...this.#shortenings, renewal];
      this.validUntil = Math.min(this.validUntil, leaseDeadline(sentAt, ttl));
    }
    return renewal;
  }

  /** Redis has executed the renewal, or never will. */
  onSettled(renewal: Renewal): void {
    if (this.#shortenings.length > 0) this.#shortenings = this.#shortenings.filter((other) => other !== renewal);
  }

  /** The store did not confirm the renewal. */
  onFailed(renewal: Renewal, failure: StoreFailure): void {
    this.#trouble = failure;
    if (failure.applied === 'no') this.onSettled(renewal);
  }

  /**
   * Redis has confirmed the renewal. Returns `false` if that changes nothing, because a newer one was confirmed.
   * `isTooLong`: the lease lasts longer than this renewal asked for. That is right if a longer `ttl` is on its way.
   *
   * An unanswered renewal that shortens the lease may be executed before this one or after it, so the lease then lasts
   * that long from the later of the two. What was known before does not count: the clock of Redis may have been set.
   */
  tryConfirm({ sequence, sentAt, ttl, shortens }: Renewal, isTooLong = this.shortens): boolean {
    if (sequence < this.#confirmed) return false;
    this.#confirmed = sequence;
    this.validUntil = this.#shortenings.reduce(
      (least, other) => Math.min(least, leaseDeadline(Math.max(sentAt, other.sentAt), other.ttl)),
      leaseDeadline(sentAt, ttl),
    );
    this.#trouble = undefined;
    this.#initialTtl = undefined;
    if (shortens && sequence === this.sent) this.longestTtl = ttl;
    if (this.longestTtl <= this.ttl) this.shortens = isTooLong;
    return true;
  }

  /** Why the lease ended without an answer from Redis, as noticed at `now`. */
  lossAt(now: number, isRenewed: boolean): Loss {
    const trouble = this.#trouble;
    const cause = trouble?.cause ?? trouble;
    if (!isRenewed) return { reason: 'expired', detail: 'not renewed', cause };
    if (!this.#isAwaited) return { reason: 'expired', detail: 'stood still', cause };
    // The answer may have arrived while the event loop was blocked.
    const isLate = now - this.validUntil > LATE_MS && trouble === undefined;
    const detail = isLate ? 'unreachable or stood still' : undefined;
    return { reason: 'unreachable', detail, cause, failure: trouble?.message };
  }

  /** After a part of the lease, or sooner if less is left, but not in a tight loop. */
  #after(now: number, partsPerTtl: number): number {
    const shortest = this.#shortenings.reduce((least, other) => Math.min(least, other.ttl), this.#length);
    const delay = Math.min(this.#length / partsPerTtl, (this.validUntil - now) / 2);
    return now + Math.max(delay, shortest / RETRIES_PER_TTL, MIN_RETRY_MS);
  }

  /** How long the lease lasts without a renewal, in ms. */
  get #length(): number {
    return this.#initialTtl ?? this.ttl;
  }

  /** Whether the last renewal is not confirmed. */
  get #isAwaited(): boolean {
    return this.sent > this.#confirmed;
  }
}

/** The loss of a lease whose value Redis does not find in the key. */
export function lossOf(outcome: 'expired' | 'stolen'): Loss {
  return outcome === 'expired' ? { reason: outcome, detail: 'gone' } : { reason: outcome };
}
