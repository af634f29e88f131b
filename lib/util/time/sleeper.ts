import type { Clock } from './clock.js';

/** The delays of background work. They do not keep the process alive, and a shutdown ends them all. */
export class Sleeper {
  /** One function for each delay in progress, which ends it. */
  readonly #wakers = new Set<() => void>();
  #isStopped = false;

  constructor(private readonly clock: Clock) {}

  get isStopped(): boolean {
    return this.#isStopped;
  }

  sleep(ms: number): Promise<void> {
    if (this.#isStopped) return Promise.resolve();

    return new Promise((resolve) => {
      const wake = (): void => {
        this.clock.clearTimer(timer);
        this.#wakers.delete(wake);
        resolve();
      };
      const timer = this.clock.setTimer(ms, wake, 'background');
      this.#wakers.add(wake);
    });
  }

  /** Ends all delays, also future ones. */
  stop(): void {
    this.#isStopped = true;
    for (const wake of this.#wakers) wake();
  }
}
