import type { Clock } from '../../../../lib/engine/time/clock.js';
import type { AddableCronJob } from '../../../../lib/interfaces/job-options.interface.js';

export interface SimulatedCronJobInit {
  readonly clock: Clock;
  /** The ticks are its multiples. */
  readonly period: number;
  readonly waitForCompletion: boolean;
  /** Called before the callbacks, with the tick. */
  readonly onTick: (due: number) => void;
}

/** A `CronJob` on the clock of a simulated process. As in cron 4.4, each firing makes a new `lastDate()`. */
export class SimulatedCronJob implements AddableCronJob {
  readonly waitForCompletion: boolean;
  readonly cronTime = { getNextDateFrom: (start: Date) => ({ toMillis: () => this.#nextAfter(start.getTime()) }) };
  isActive = false;
  readonly #callbacks: (() => Promise<void>)[] = [];
  #lastDate: Date | null = null;
  #isCalling = false;

  constructor(private readonly init: SimulatedCronJobInit) {
    this.waitForCompletion = init.waitForCompletion;
  }

  lastDate(): Date | null {
    return this.#lastDate;
  }

  addCallback(callback: () => Promise<void>): void {
    this.#callbacks.push(callback);
  }

  start(): void {
    this.isActive = true;
    this.#planNext();
  }

  /** It is never started again. */
  stop(): void {
    this.isActive = false;
  }

  #planNext(): void {
    const { clock } = this.init;
    clock.setTimer(this.#nextAfter(clock.epoch()) - clock.epoch(), () => void this.#fire(), 'process');
  }

  async #fire(): Promise<void> {
    if (!this.isActive) return;

    const { clock, period, onTick } = this.init;
    this.#lastDate = new Date(clock.epoch());
    this.#planNext();
    if (this.waitForCompletion && this.#isCalling) return;

    this.#isCalling = true;
    onTick(this.#nextAfter(clock.epoch()) - period);
    await Promise.all(this.#callbacks.map((callback) => callback()));
    this.#isCalling = false;
  }

  #nextAfter(time: number): number {
    const { period } = this.init;
    return Math.floor(time / period) * period + period;
  }
}
