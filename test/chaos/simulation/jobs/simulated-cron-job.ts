import type { Clock } from '../../../../lib/engine/time/clock.js';
import type { AddableCronJob } from '../../../../lib/interfaces/job-options.interface.js';

export interface SimulatedCronJobInit {
  readonly clock: Clock;
  /** The ticks are its multiples. */
  readonly period: number;
  /** The only tick, if the job has a `Date` in place of a pattern. */
  readonly date?: number | undefined;
  readonly waitForCompletion: boolean;
  /** Called before the callbacks, with the tick. */
  readonly onTick: (due: number) => void;
}

/** A `CronJob` on the clock of a simulated process. As in cron 4.4, each firing makes a new `lastDate()`. */
export class SimulatedCronJob implements AddableCronJob {
  readonly waitForCompletion: boolean;
  readonly cronTime;
  isActive = false;
  readonly #callbacks: (() => Promise<void>)[] = [];
  #lastDate: Date | null = null;
  #isCalling = false;

  constructor(private readonly init: SimulatedCronJobInit) {
    this.waitForCompletion = init.waitForCompletion;
    this.cronTime = {
      getNextDateFrom: (start: Date) => ({ toMillis: () => this.#nextAfter(start.getTime()) }),
      ...(init.date !== undefined && { realDate: true, source: init.date }),
    };
  }

  lastDate(): Date | null {
    return this.#lastDate;
  }

  addCallback(callback: () => Promise<void>): void {
    this.#callbacks.push(callback);
  }

  start(): void {
    const { clock, date = Infinity } = this.init;
    this.isActive = true;
    if (date < clock.epoch()) throw new Error('The date has passed.');

    this.#planNext();
  }

  /** It is never started again. */
  stop(): void {
    this.isActive = false;
  }

  #planNext(): void {
    const { clock, date = this.#nextAfter(clock.epoch()) } = this.init;
    clock.setTimer(date - clock.epoch(), () => void this.#fire(), 'process');
  }

  async #fire(): Promise<void> {
    if (!this.isActive) return;

    const { clock, period, date, onTick } = this.init;
    this.#lastDate = new Date(clock.epoch());
    if (date === undefined) this.#planNext();
    else this.stop();
    if (this.waitForCompletion && this.#isCalling) return;

    this.#isCalling = true;
    onTick(date ?? this.#nextAfter(clock.epoch()) - period);
    await Promise.all(this.#callbacks.map((callback) => callback()));
    this.#isCalling = false;
  }

  #nextAfter(time: number): number {
    const { period } = this.init;
    return Math.floor(time / period) * period + period;
  }
}
