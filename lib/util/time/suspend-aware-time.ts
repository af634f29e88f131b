/** The smallest wall-clock gain that counts as a jump. Smaller gains come from clock resolution or NTP adjustments. */
const MIN_JUMP_MS = 50;

/** Performance: reading the wall clock doubles the cost of `now()`, so it is read at most this often. */
const CHECK_INTERVAL_MS = 1;

/**
 * Time that also passes while the machine is suspended. Node's monotonic clock stops then, but the wall clock does not.
 * So if the wall clock jumps forward, the difference counts as time that has passed. The clock may also have been set
 * forward, so `jumpedMs` says how much of the time is in doubt. Setting the clock back has no effect.
 *
 * Source: CLOCK_MONOTONIC and CLOCK_BOOTTIME in clock_gettime(2).
 */
export class SuspendAwareTime {
  /**
   * Milliseconds for which the machine was suspended, or by which its clock was set forward. Included in `now()`. Only
   * this class writes it.
   */
  jumpedMs = 0;

  /**
   * How far the wall clock is ahead of the monotonic one. The monotonic clock is read first, so that a stall between
   * the two readings does not count as a jump later.
   */
  #offset = -performance.now() + Date.now();
  #checkedAt = performance.now();

  now(): number {
    const monotonic = performance.now();
    if (monotonic - this.#checkedAt >= CHECK_INTERVAL_MS) this.#checkForJump(monotonic);
    return monotonic + this.jumpedMs;
  }

  #checkForJump(monotonic: number): void {
    const offset = Date.now() - monotonic;
    // If the process stalled between reading the two clocks, the offset would look like a jump. Ignore this reading.
    if (performance.now() - monotonic >= CHECK_INTERVAL_MS) return;

    this.#checkedAt = monotonic;
    const gained = offset - this.#offset;
    this.#offset = offset;
    if (gained >= MIN_JUMP_MS) this.jumpedMs += gained;
  }
}
