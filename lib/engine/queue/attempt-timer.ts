import type { EngineContext } from '../context/engine-context.interface.js';
import { Stopwatch } from '../time/stopwatch.js';

/** Caps the stopwatch's limit. With a longer one, it would sample too rarely to notice event-loop stalls. */
const MAX_TIMED_MS = 5_000;

/** A stopwatch, and how many of its attempts have no reply yet. */
export interface Timing {
  readonly stopwatch: Stopwatch;
  pending: number;
}

/**
 * Measures event-loop stalls between an attempt and its reply, so that they are not blamed on Redis.
 *
 * Performance: attempts that are sent within a stopwatch's first sampling interval share that stopwatch. With one for
 * each, a burst of 50,000 locks takes about 30 % more CPU time.
 */
export class AttemptTimer {
  #last: Timing | undefined;
  #sharedUntil = -Infinity;

  constructor(private readonly context: Pick<EngineContext, 'clock' | 'store'>) {}

  start(ms: number, sentAt: number): Timing {
    const { clock, store } = this.context;
    // An instant store takes no time, so its attempts need no timer.
    const limitMs = store.isInstant === true ? Infinity : Math.min(ms, MAX_TIMED_MS);

    const last = this.#last;
    const isRunning = last !== undefined && last.pending > 0;
    if (isRunning && last.stopwatch.limitMs === limitMs && sentAt < this.#sharedUntil) {
      last.pending += 1;
      return last;
    }

    const stopwatch = new Stopwatch(clock, limitMs, { since: sentAt });
    this.#sharedUntil = sentAt + stopwatch.intervalMs;
    this.#last = { stopwatch, pending: 1 };
    return this.#last;
  }

  /** To be called once for each attempt, when its reply or failure is read. */
  stop(timing: Timing, now?: number): void {
    timing.pending -= 1;
    if (timing.pending === 0) timing.stopwatch.stop(now);
  }
}
