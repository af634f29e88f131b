import type { FakeClock } from '../../../support/fake-clock.js';
import type { App } from './base-world.js';
import type { Log } from '../trace.js';

export interface BaseFaultsInit {
  readonly time: FakeClock;
  readonly random: () => number;
  readonly log: Log | undefined;
  readonly keys: readonly string[];
  readonly apps: readonly App[];
  /** When faults stop, on the simulation's clock. */
  readonly until: number;
}

/** Injects faults at random times until the storm ends. */
export abstract class BaseFaults<Init extends BaseFaultsInit> {
  constructor(protected readonly init: Init) {}

  /** Repeats an event, on average every `mean` ms. */
  protected every(mean: number | undefined, event: () => void): void {
    if (mean === undefined) return;
    const { time, random, until } = this.init;
    const delay = mean * -Math.log(1 - random());
    if (time.now() + delay >= until) return;
    time.setTimer(delay, () => {
      event();
      this.every(mean, event);
    });
  }

  protected upTo(most: number): number {
    return this.init.random() * most;
  }
}
