import { collectGarbage, heapPagesSize, memoryLimits, memoryUse, type MemoryUse } from '../../../util/heap.js';
import { realNow } from '../../../util/time/real-time.js';

/**
 * The fill (see `MemoryGauge`) from which memory counts as scarce. With few calls waiting, the growth is probably the
 * app's own data, so the threshold is higher. With many calls it is lower, because each garbage collection has to visit
 * all their objects.
 */
const SCARCE_FOR_FEW = 0.75;
const SCARCE_FOR_MANY = 0.5;
const MANY_CALLS = 1_000;

const EXHAUSTED = 0.9;

/**
 * Objects that fit V8's heap pages badly can occupy 1.5 times their own size. Below this fill, even that cannot make
 * memory scarce, so the size of the pages is not measured.
 */
const PAGES_MATTER = SCARCE_FOR_MANY / 1.5;

/**
 * The gauge forces another garbage collection once this fraction of the remaining memory has filled. V8 on its own only
 * collects after half of it.
 */
const COLLECTION_STEP = 1 / 3;

/**
 * While memory is scarce, the pause between forced collections is this many times the duration of the last one. So they
 * take about 5 % of the time.
 */
const RECHECK_SPACING = 20;

/**
 * Tells whether the process has room for more calls of unknown size. Its *fill* is 0 when the first call begins, and 1
 * when all memory that was free then is used. So data that the app already had does not count against the calls.
 * Garbage does not count either: the gauge collects it before it reports a shortage.
 */
export class MemoryGauge {
  #calls = 0;
  /** The baseline: the lowest memory use since the last time that no call was waiting. */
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
    // Memory that the app has freed only shows as free after a garbage collection. A process that refuses calls may
    // allocate too little to trigger one, so force one from time to time.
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
