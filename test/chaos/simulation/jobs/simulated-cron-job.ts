import type { AddableCronJob } from '../../../../lib/api/interfaces/job-options.interface.js';
import type { Clock } from '../../../../lib/util/time/clock.js';

export interface SimulatedCronJobInit {
  readonly clock: Clock;
  /** The job fires at each multiple of this period. */
  readonly period: number;
  /** The only tick, if the job has a `Date` in place of a pattern. */
  readonly date?: number | undefined;
  readonly waitForCompletion: boolean;
  /** Called with the tick's time at each firing, before the job's callbacks. */
  readonly onTick: (due: number) => void;
}

/** A fake `CronJob` on a simulated clock. As in cron 4.4, `lastDate()` returns a new object after each firing. */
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

  /** Does not cancel the pending timer. That is safe, because the simulation never restarts a stopped job. */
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
