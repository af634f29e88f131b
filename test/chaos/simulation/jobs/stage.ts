import { FakeClock } from '../../../support/fake-clock.js';
import type { Log } from '../trace.js';
import { History } from './history.js';
import { FIRST_TICK, type Plan } from './plan.js';

/** What all parts of a world share: its plan, its true time and its history. */
export class Stage {
  readonly time = new FakeClock();
  readonly history = new History();
  /** When the last fault or run that has started so far is over. */
  busyUntil = -Infinity;
  /** How far the clock of the process that handles the present event is ahead. */
  skew = 0;

  constructor(
    readonly plan: Plan,
    readonly log: Log | undefined,
  ) {}

  /** Counts from the first tick. */
  get now(): number {
    return this.time.epoch() - FIRST_TICK;
  }

  at(time: number, work: () => void): void {
    this.time.setTimer(Math.max(0, time - this.now), work);
  }

  staysBusyFor(ms: number): void {
    this.busyUntil = Math.max(this.busyUntil, this.now + ms);
  }

  /** The tick sources read the clocks of Node. Meanwhile, these are the clocks of the process that is running. */
  async runUntil(end: () => number): Promise<void> {
    const { time } = this;
    const [wallClock, monotonic] = [Date.now, performance.now];
    Date.now = () => Math.floor(time.epoch() + this.skew);
    performance.now = () => time.now();

    try {
      while (time.ring(time.now() + end() - this.now)) await time.settle();
    } finally {
      Date.now = wallClock;
      performance.now = monotonic;
    }
  }
}
