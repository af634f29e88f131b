import { FakeClock } from '../../../support/fake-clock.js';
import type { Log } from '../trace.js';
import { History } from './history.js';
import { FIRST_TICK, type Plan } from './plan.js';

/** The state that all parts of a simulation share: the plan, the true time and the history. */
export class Stage {
  readonly time = new FakeClock();
  readonly history = new History();
  /** The time by which all faults and runs that have started so far will be over. */
  busyUntil = -Infinity;
  /** The clock skew, in ms, of the process that is handling the current event. */
  skew = 0;

  constructor(
    readonly plan: Plan,
    readonly log: Log | undefined,
  ) {}

  /** The true time, in ms since the first tick. */
  get now(): number {
    return this.time.epoch() - FIRST_TICK;
  }

  at(time: number, work: () => void): void {
    this.time.setTimer(Math.max(0, time - this.now), work);
  }

  staysBusyFor(ms: number): void {
    this.busyUntil = Math.max(this.busyUntil, this.now + ms);
  }

  /**
   * Runs the simulation until `end()`. The tick sources read `Date.now()` and `performance.now()`, so these act as the
   * clocks of the running process meanwhile.
   */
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
