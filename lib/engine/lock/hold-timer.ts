import type { HandOver } from '../context/lock-monitor.interface.js';
import { steadyNow, type Clock, type Timer } from '../time/clock.js';

/** How the first caller got the lock. */
export interface HoldStart {
  readonly fencingToken: number;
  /** When it asked, without jumps of the clock. */
  readonly requestedAt: number;
  /** When it got the lock, on the monotonic clock. */
  readonly heldAt: number;
  readonly handOver: HandOver;
}

/** How long the first caller waited for a lock, how long it has been held, and what `minHold` and `maxHold` demand. */
export class HoldTimer {
  readonly #clock: Clock;
  readonly #since: number;
  readonly #heldAt: number;
  /** `Clock.jumped` at that moment. */
  readonly #jumped: number;
  #acquiredAt: number | undefined;
  /** Until when `minHold` keeps the key taken, without jumps of the clock; 0 without. */
  #keepUntil = 0;
  /** When `maxHold` is over, without jumps of the clock. */
  #end = Infinity;
  #timer: Timer;

  constructor(clock: Clock, { requestedAt, heldAt }: HoldStart) {
    this.#clock = clock;
    this.#since = requestedAt;
    this.#heldAt = heldAt;
    this.#jumped = clock.jumpedMs;
  }

  get waitedMs(): number {
    return Math.round(this.#heldAt - this.#jumped - this.#since);
  }

  /** In milliseconds since 1970. */
  get acquiredAt(): number {
    return (this.#acquiredAt ??= Math.floor(this.#clock.epoch() - (this.#clock.now() - this.#heldAt)));
  }

  /** Without jumps of the clock. `now`: on the monotonic clock. */
  heldMs(now: number): number {
    return now - this.#heldAt - (this.#clock.jumpedMs - this.#jumped);
  }

  /** Keeps the key taken for at least `minHold` milliseconds from now. */
  keepTaken(minHold: number): void {
    this.#keepUntil = Math.max(this.#keepUntil, steadyNow(this.#clock) + minHold);
  }

  /** Milliseconds for which `minHold` still keeps the key taken. */
  get minHoldLeft(): number {
    return this.#keepUntil === 0 ? 0 : Math.max(0, Math.ceil(this.#keepUntil - steadyNow(this.#clock)));
  }

  /** Calls back after `maxHold` milliseconds, unless the hold ends earlier. */
  limitTo(maxHold: number, onOver: () => void): void {
    this.#end = steadyNow(this.#clock) + maxHold;
    this.#timer = this.#clock.setTimer(maxHold, onOver, 'background', 'steady');
  }

  /** Whether `maxHold` is over, at a time of the monotonic clock. */
  isOverAt(now: number): boolean {
    return this.#end !== Infinity && now - this.#clock.jumpedMs >= this.#end;
  }

  /** The caller no longer holds the lock. */
  stop(): void {
    this.#clock.clearTimer(this.#timer);
  }
}
