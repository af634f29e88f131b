import { Stopwatch } from '../../../util/time/stopwatch.js';
import type { EngineContext } from '../context/engine-context.interface.js';

/** The maximum limit for an attempt's stopwatch. A longer limit means samples too far apart to notice stalls. */
const MAX_STOPWATCH_LIMIT_MS = 5_000;

/** A stopwatch that several attempts share, and how many of those attempts still await their reply. */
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
    // An in-memory store replies at once, so its stopwatch gets no limit and sets no timer.
    const limitMs = store.isInstant === true ? Infinity : Math.min(ms, MAX_STOPWATCH_LIMIT_MS);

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

  /** Call this once per attempt, when it gets its reply or fails. The last attempt stops the shared stopwatch. */
  stop(timing: Timing, now?: number): void {
    timing.pending -= 1;
    if (timing.pending === 0) timing.stopwatch.stop(now);
  }
}
