/** Smaller gains of the wall clock come from its resolution, or from slow adjustments by NTP. */
const LEAST_JUMP_MS = 50;

/** How often the wall clock is read at most. Reading it doubles the cost of `now()`. */
const LOOK_EVERY_MS = 1;

/**
 * Time that also passes while the machine is suspended. Node's monotonic clock stands still then, but the wall clock
 * does not. So if the wall clock jumps forward, the difference counts as time that has passed. The clock may also have
 * been set forward, so `jumped` says how much of the time is in doubt. Setting the clock back has no effect.
 *
 * Source: CLOCK_MONOTONIC and CLOCK_BOOTTIME in clock_gettime(2).
 */
export class SuspendAwareTime {
  /** The monotonic clock is read first, so a pause in between does not look like a jump later. */
  #lead = -performance.now() + Date.now();
  #jumped = 0;
  #lookedAt = performance.now();

  /** Milliseconds for which the machine was suspended, or by which its clock was set forward. Included in `now()`. */
  get jumpedMs(): number {
    return this.#jumped;
  }

  now(): number {
    const monotonic = performance.now();
    if (monotonic - this.#lookedAt >= LOOK_EVERY_MS) this.#look(monotonic);
    return monotonic + this.#jumped;
  }

  #look(monotonic: number): void {
    const lead = Date.now() - monotonic;
    // The process may have stood still between the two clocks, which is no jump.
    if (performance.now() - monotonic >= LOOK_EVERY_MS) return;
    this.#lookedAt = monotonic;
    const gained = lead - this.#lead;
    this.#lead = lead;
    if (gained >= LEAST_JUMP_MS) this.#jumped += gained;
  }
}
