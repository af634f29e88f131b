import { fullMessageOf } from '../../api/errors/full-message.js';
import { nativeClock } from '../../util/time/clock.js';
import { Stopwatch } from '../../util/time/stopwatch.js';

/** The shortest time for which a list is cached. */
const MIN_CACHE_MS = 2_000;

/** Scanning a large database is work for Redis. So a list is cached for ten times as long as its scan took. */
const CACHE_TIME_PER_SCAN_TIME = 10;

/** The page reports a scan as slow if it takes this long, not counting event-loop stalls in this process. */
const SLOW_SCAN_MS = 3_000;

export interface ListReport {
  /** Why the scan failed. */
  readonly problem?: string;
  /** Milliseconds for which this list is cached. */
  readonly restMs: number;
}

/**
 * Caches a list that takes many Redis reads to build. The list is only built when a page polls, and all open pages
 * share it for a while.
 */
export abstract class ListCache<Found extends object> {
  #last: Promise<Found & ListReport> | undefined;
  #cachedUntil = 0;

  /** @param nothing - the result of a scan that fails. */
  protected constructor(private readonly nothing: Found) {}

  /** Never rejects. */
  snapshot(): Promise<Found & ListReport> {
    if (this.#last === undefined || performance.now() >= this.#cachedUntil) {
      // All callers share a scan in flight. `#scan()` sets the real expiry when it knows how long the scan took.
      this.#cachedUntil = Infinity;
      this.#last = this.#scan();
    }
    return this.#last;
  }

  /** Makes the next call scan again. */
  forget(): void {
    this.#last = undefined;
  }

  protected abstract find(): Promise<Found>;

  protected describe(failure: Error): string {
    return fullMessageOf(failure);
  }

  async #scan(): Promise<Found & ListReport> {
    const stopwatch = new Stopwatch(nativeClock, SLOW_SCAN_MS);
    let result: Found & ListReport;

    try {
      const found = await this.find();
      result = {
        ...found,
        restMs: Math.ceil(Math.max(MIN_CACHE_MS, stopwatch.elapsedMs * CACHE_TIME_PER_SCAN_TIME)),
      };
    } catch (error) {
      // Operators want to see at once when Redis is back, so a failure is only cached for the shortest time.
      result = { ...this.nothing, problem: this.describe(error as Error), restMs: MIN_CACHE_MS };
    }

    stopwatch.stop();
    this.#cachedUntil = performance.now() + result.restMs;
    return result;
  }
}
