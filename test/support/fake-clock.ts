import type { Clock } from '../../lib/util/time/clock.js';

/** After this many reads of the same time, `now()` throws. Otherwise an endless loop would hang the test forever. */
const MAX_READS = 200_000;

interface TimerEntry {
  readonly at: number;
  /** `undefined` after the timer has fired or was cleared. */
  callback: (() => void) | undefined;
}

/**
 * A clock that only moves when the test moves it. Timers fire in time order, and the async work that one timer causes
 * finishes before the next timer fires.
 */
export class FakeClock implements Clock {
  jumpedMs = 0;
  /** Timers, sorted so that the next to fire is last. A cleared timer is only removed once it reaches the end. */
  readonly #entries: TimerEntry[] = [];
  #pending = 0;
  #now = 5_000;
  #reads = { at: 0, count: 0 };

  now(): number {
    if (this.#reads.at !== this.#now) this.#reads = { at: this.#now, count: 0 };
    this.#reads.count += 1;
    if (this.#reads.count > MAX_READS) throw new Error('An endless loop: the time is read again and again.');
    return this.#now;
  }

  epoch(): number {
    return 1_800_000_000_000 + this.#now;
  }

  setTimer(delay: number, callback: () => void): TimerEntry {
    return this.setTimerAt(this.#now + delay, callback);
  }

  setTimerAt(at: number, callback: () => void): TimerEntry {
    const entry: TimerEntry = { at: Math.max(at, this.#now), callback };
    this.#pending += 1;
    let [low, high] = [0, this.#entries.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#entries[middle] as TimerEntry).at > entry.at) low = middle + 1;
      else high = middle;
    }
    this.#entries.splice(low, 0, entry);
    return entry;
  }

  afterReads(callback: () => void): void {
    process.nextTick(callback);
  }

  clearTimer(timer: unknown): void {
    const entry = timer as TimerEntry | undefined;
    if (entry?.callback === undefined) return;
    entry.callback = undefined;
    this.#pending -= 1;
  }

  /** How many timers are set. */
  get pending(): number {
    return this.#pending;
  }

  /** Advances the clock by `ms`. Fires the timers that become due, and waits for the async work they cause. */
  async advance(ms: number): Promise<void> {
    const end = this.#now + ms;
    await this.settle();
    while (this.ring(end)) await this.settle();
    this.#now = end;
  }

  /** Fires the next timer if it is due by `end`, and returns whether it did. Call `settle()` afterwards. */
  ring(end: number): boolean {
    while (this.#entries.length > 0 && this.#entries.at(-1)?.callback === undefined) this.#entries.pop();
    const entry = this.#entries.at(-1);
    if (entry === undefined || entry.at > end) return false;
    this.#now = Math.max(this.#now, entry.at);
    const { callback } = entry;
    this.clearTimer(entry);
    callback?.();
    return true;
  }

  /** Advances the clock without firing timers, as if the event loop were blocked. */
  block(ms: number): void {
    this.#now += ms;
  }

  /** Waits for all pending promise callbacks, without advancing the clock. */
  async settle(): Promise<void> {
    await Promise.resolve();
    // A `nextTick()` callback that is queued from a microtask runs after all microtasks, including new ones.
    await new Promise<void>((resolve) => process.nextTick(resolve));
  }
}
