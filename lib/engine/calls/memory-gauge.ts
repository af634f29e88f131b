import { realNow } from '../time/real-time.js';
import { collectGarbage, heapPagesSize, memoryLimits, memoryUse, type MemoryUse } from '../util/heap.js';

/**
 * The fills from which memory is scarce. Beside a few calls, the growth is probably the app's own data, so it may go
 * further. Many calls have to stop earlier, because each garbage collection visits all their objects.
 */
const SCARCE_FOR_FEW = 0.75;
const SCARCE_FOR_MANY = 0.5;
const MANY_CALLS = 1_000;

const EXHAUSTED = 0.9;

/** Objects of an awkward size need half as much again in V8's pages. Below this fill, the pages need no check. */
const PAGES_MATTER = SCARCE_FOR_MANY / 1.5;

/** The part of the remaining memory that is filled between two collections. V8's own come after half of it. */
const COLLECTION_STEP = 1 / 3;

/** During a shortage, the next collection is due after this many times the duration of the last one. That costs 5 %. */
const RECHECK_SPACING = 20;

/**
 * Tells whether the process has room for more calls of unknown size. Its *fill* is 0 when the first call begins, and 1
 * when all memory that was free then is used. So data that the app already had does not count against the calls.
 * Garbage does not count either: the gauge collects it before it reports a shortage.
 */
export class MemoryGauge {
  #calls = 0;
  /** The lowest use that was seen since there were last no calls. */
  #lowest: MemoryUse = { heap: 0, external: 0 };
  /** The fill without garbage, as far as it is known. */
  #liveFill = 0;
  /** When a shortage is checked again, by `realNow()`. */
  #recheckAt = 0;

  /** Counts a call until it settles. */
  track<T>(call: Promise<T>): Promise<T> {
    this.#calls += 1;
    call.then(this.#onSettled, this.#onSettled);
    return call;
  }

  /** Without calls, memory is always ample. */
  read(): 'ample' | 'scarce' | 'exhausted' {
    if (this.#calls === 0) {
      this.#lowest = memoryUse();
      this.#liveFill = 0;
      return 'ample';
    }

    const scarce = this.#calls < MANY_CALLS ? SCARCE_FOR_FEW : SCARCE_FOR_MANY;
    const fill = this.#measure();
    this.#liveFill = Math.min(this.#liveFill, fill);
    const nextStep = Math.max(scarce, this.#liveFill + (1 - this.#liveFill) * COLLECTION_STEP);
    const hasGrown = this.#liveFill < EXHAUSTED && fill >= nextStep;
    // Data that the app has dropped still counts until a collection, and a process that refuses calls may cause none.
    const mayHaveShrunk = this.#liveFill >= scarce && realNow() >= this.#recheckAt;
    if (hasGrown || mayHaveShrunk) this.#collect();

    if (this.#liveFill < scarce) return 'ample';
    return this.#liveFill < EXHAUSTED ? 'scarce' : 'exhausted';
  }

  readonly #onSettled = (): void => {
    this.#calls -= 1;
  };

  #collect(): void {
    const begin = realNow();
    collectGarbage();
    const end = realNow();

    this.#liveFill = this.#measure();
    this.#recheckAt = end + (end - begin) * RECHECK_SPACING;
  }

  #measure(): number {
    const { heap, external } = memoryUse();
    const lowest = { heap: Math.min(heap, this.#lowest.heap), external: Math.min(external, this.#lowest.external) };
    this.#lowest = lowest;

    const limits = memoryLimits();
    const fillOf = (used: number): number => (used - lowest.heap) / Math.max(limits.heap - lowest.heap, 1);
    const heapFill = fillOf(heap) < PAGES_MATTER ? fillOf(heap) : fillOf(heapPagesSize());
    return Math.max(heapFill, (external - lowest.external) / limits.external);
  }
}
