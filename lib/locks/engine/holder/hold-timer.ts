import { steadyNow, type Clock, type Timer } from '../../../util/time/clock.js';
import type { HandOver } from '../context/lock-monitor.interface.js';

/** How and when a lock was acquired. */
export interface HoldStart {
  readonly fencingToken: number;
  /** When the caller requested the lock, in `steadyNow()` time. */
  readonly requestedAt: number;
  /** When the caller got the lock, on the monotonic clock. */
  readonly heldAt: number;
  readonly handOver: HandOver;
  /** True if the key was acquired together with others, so that callers may be queued for any of them. */
  readonly isOneOfSeveral?: boolean;
}

/**
 * Measures the wait for a lock and the time that it is held, and keeps track of `minHold` and `maxHold`.
 *
 * Unlike a lease's deadline, these times ignore clock jumps. Pass `Clock.now()` for each `now` parameter: this class
 * subtracts the jumps itself.
 */
export class HoldTimer {
  readonly #clock: Clock;
  readonly #requestedAt: number;
  readonly #heldAt: number;
  readonly #jumpedMsAtStart: number;
  #acquiredAt: number | undefined;
  /** When `minHold` ends, by `steadyNow()`, or 0 if there is no `minHold`. */
  #minHoldEndsAt = 0;
  /** When `maxHold` ends, by `steadyNow()`. */
  #maxHoldEndsAt = Infinity;
  #maxHold = Infinity;
  #maxHoldTimer: Timer;

  constructor(clock: Clock, { requestedAt, heldAt }: HoldStart) {
    this.#clock = clock;
    this.#requestedAt = requestedAt;
    this.#heldAt = heldAt;
    this.#jumpedMsAtStart = clock.jumpedMs;
  }

  get waitedMs(): number {
    return Math.round(this.#heldAt - this.#jumpedMsAtStart - this.#requestedAt);
  }

  get ageMs(): number {
    return this.#clock.now() - this.#heldAt;
  }

  /** When the lock was acquired, in ms since 1970. */
  get acquiredAt(): number {
    return (this.#acquiredAt ??= Math.floor(this.#clock.epoch() - (this.#clock.now() - this.#heldAt)));
  }

  heldMs(now: number): number {
    const jumpedMsSinceStart = this.#clock.jumpedMs - this.#jumpedMsAtStart;
    return now - this.#heldAt - jumpedMsSinceStart;
  }

  /** Starts a `minHold` period now. If an earlier period ends later, that end still applies. */
  startMinHold(minHold: number): void {
    this.#minHoldEndsAt = Math.max(this.#minHoldEndsAt, steadyNow(this.#clock) + minHold);
  }

  cancelMinHold(): void {
    this.#minHoldEndsAt = 0;
  }

  get minHoldLeft(): number {
    if (this.#minHoldEndsAt === 0) return 0;
    return Math.max(0, Math.ceil(this.#minHoldEndsAt - steadyNow(this.#clock)));
  }

  /** Calls `onOver` after `maxHold` ms, unless `stop()` comes first. */
  startMaxHold(maxHold: number, onOver: () => void): void {
    this.#maxHold = maxHold;
    this.#maxHoldEndsAt = steadyNow(this.#clock) + maxHold;
    this.#maxHoldTimer = this.#clock.setTimer(maxHold, onOver, 'background', 'steady');
  }

  get maxHold(): number {
    return this.#maxHold;
  }

  isMaxHoldOverAt(now: number): boolean {
    return this.#maxHoldEndsAt !== Infinity && now - this.#clock.jumpedMs >= this.#maxHoldEndsAt;
  }

  /** Cancels the `maxHold` limit. */
  stop(): void {
    this.#maxHoldEndsAt = Infinity;
    this.#clock.clearTimer(this.#maxHoldTimer);
  }
}
