// This file is JavaScript because the torture test's worker processes run without a TypeScript compiler.

/**
 * Creates a seeded generator of random numbers from 0 up to 1 (Mulberry32).
 *
 * Source: https://gist.github.com/tommyettinger/46a874533244883189143505d203312c
 */
export function randomFrom(seed) {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4_294_967_296;
  };
}

/** Makes random choices. The same seed always gives the same choices. */
export class Dice {
  /** @param {number} seed */
  constructor(seed) {
    this.random = randomFrom(seed);
  }

  /** @param {number} probability */
  chance(probability) {
    return this.random() < probability;
  }

  /**
   * Returns a random integer that is at least 0 and less than `limit`.
   *
   * @param {number} limit
   */
  below(limit) {
    return Math.floor(this.random() * limit);
  }

  /** @type {(least: number, most: number) => number} */
  between(least, most) {
    return least + this.below(most - least + 1);
  }

  /** @type {<T>(...items: readonly T[]) => T} */
  pick(...items) {
    return this.tryPick(items);
  }

  /** @type {<T>(items: readonly T[]) => T | undefined} */
  tryPick(items) {
    return items[this.below(items.length)];
  }

  /**
   * Picks a name. Those with a greater weight are picked more often.
   *
   * @param {Record<string, number>} weights
   */
  weighted(weights) {
    const entries = Object.entries(weights);
    let left = this.random() * entries.reduce((total, [, weight]) => total + weight, 0);
    for (const [name, weight] of entries) if ((left -= weight) < 0) return name;
    return entries.at(-1)[0];
  }

  /** @type {<T>(items: readonly T[]) => T[]} */
  shuffled(items) {
    const ranked = items.map((item) => ({ item, rank: this.random() }));
    return ranked.sort((one, other) => one.rank - other.rank).map(({ item }) => item);
  }

  /** @type {<T>(count: number, make: (index: number) => T) => T[]} */
  times(count, make) {
    return Array.from({ length: count }, (_, index) => make(index));
  }
}
