import { randomFrom } from '../../../support/random.mjs';

/** The random choices of a plan. */
export class Dice {
  readonly #random: () => number;

  constructor(seed: number) {
    this.#random = randomFrom(seed);
  }

  pick<T>(...all: readonly T[]): T {
    return all[this.below(all.length)] as T;
  }

  chance(share: number): boolean {
    return this.#random() < share;
  }

  /** A whole number from 0. */
  below(limit: number): number {
    return Math.floor(this.#random() * limit);
  }

  times<T>(count: number, make: (index: number) => T): T[] {
    return Array.from({ length: count }, (_, index) => make(index));
  }
}
