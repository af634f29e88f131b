import type { Clock } from '../../lib/engine/time/clock.js';

/** Code that reads the time this often without letting it pass has an endless loop, which would block the test for good. */
const MOST_READS = 200_000;

interface Alarm {
  readonly at: number;
  /** `undefined` after the alarm has rung or was cleared. */
  callback: (() => void) | undefined;
}

/**
 * A clock that only moves when the test moves it. Alarms ring in the order of their times. The work that one of them
 * causes is done before the next one rings.
 */
export class FakeClock implements Clock {
  jumpedMs = 0;
  /** The last one rings first. Cleared alarms stay until they are the next. */
  readonly #alarms: Alarm[] = [];
  #pending = 0;
  #now = 5_000;
  #reads = { at: 0, count: 0 };

  now(): number {
    if (this.#reads.at !== this.#now) this.#reads = { at: this.#now, count: 0 };
    this.#reads.count += 1;
    if (this.#reads.count > MOST_READS) throw new Error('An endless loop: the time is read again and again.');
    return this.#now;
  }

  epoch(): number {
    return 1_800_000_000_000 + this.#now;
  }

  setTimer(delay: number, callback: () => void): Alarm {
    return this.setTimerAt(this.#now + delay, callback);
  }

  setTimerAt(at: number, callback: () => void): Alarm {
    const alarm: Alarm = { at: Math.max(at, this.#now), callback };
    this.#pending += 1;
    let [low, high] = [0, this.#alarms.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#alarms[middle] as Alarm).at > alarm.at) low = middle + 1;
      else high = middle;
    }
    this.#alarms.splice(low, 0, alarm);
    return alarm;
  }

  afterReads(callback: () => void): void {
    process.nextTick(callback);
  }

  clearTimer(timer: unknown): void {
    const alarm = timer as Alarm | undefined;
    if (alarm?.callback === undefined) return;
    alarm.callback = undefined;
    this.#pending -= 1;
  }

  /** How many alarms are set. */
  get pending(): number {
    return this.#pending;
  }

  /** Lets time pass. Alarms ring, and the work that they cause is done. */
  async advance(ms: number): Promise<void> {
    const end = this.#now + ms;
    await this.settle();
    while (this.ring(end)) await this.settle();
    this.#now = end;
  }

  /**
   * Rings the next alarm, if there is one up to `end`. Returns whether there was one. `settle()` does the work that it
   * causes.
   */
  ring(end: number): boolean {
    while (this.#alarms.length > 0 && this.#alarms.at(-1)?.callback === undefined) this.#alarms.pop();
    const alarm = this.#alarms.at(-1);
    if (alarm === undefined || alarm.at > end) return false;
    this.#now = Math.max(this.#now, alarm.at);
    const { callback } = alarm;
    this.clearTimer(alarm);
    callback?.();
    return true;
  }

  /** Lets time pass while the event loop is blocked, so no alarm rings. */
  block(ms: number): void {
    this.#now += ms;
  }

  /** Waits until all work is done that needs no time to pass. */
  async settle(): Promise<void> {
    await Promise.resolve();
    // A tick that is requested in a microtask runs after all microtasks, including new ones.
    await new Promise<void>((resolve) => process.nextTick(resolve));
  }
}
