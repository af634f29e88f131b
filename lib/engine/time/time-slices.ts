import type { Clock } from './clock.js';

/** Short enough for the start of an app and for its requests, and long enough for a dozen calls of `cron`. */
const SLICE_MS = 25;

/** Runs tasks in their order, at once if it can. After each slice of work, the event loop gets a turn. */
export class TimeSlices {
  readonly #tasks: (() => void)[] = [];
  #usedMs = 0;
  #isNextSlicePlanned = false;

  constructor(private readonly clock: Clock) {}

  /** @param task - must not throw. */
  run(task: () => void): void {
    this.#tasks.push(task);
    this.#work();
  }

  #work(): void {
    const { clock } = this;

    while (this.#tasks.length > 0 && this.#usedMs < SLICE_MS) {
      const begin = clock.now();
      this.#tasks.shift()?.();
      this.#usedMs += clock.now() - begin;
    }
    if (this.#usedMs === 0 || this.#isNextSlicePlanned) return;

    this.#isNextSlicePlanned = true;
    clock.setTimer(0, () => this.#beginSlice(), 'process');
  }

  #beginSlice(): void {
    this.#isNextSlicePlanned = false;
    this.#usedMs = 0;
    this.#work();
  }
}
