import { deferred, type Deferred } from './deferred.js';
import { eventually } from './eventually.js';

/** A barrier for the code under test. Each caller of `pass()` is counted, and waits until the test lets it continue. */
export class Checkpoint {
  readonly #gates: Deferred[] = [];
  #isOpen = false;
  #inside = 0;
  #mostInside = 0;
  #arrivals = 0;

  /** How many times `pass()` has been called so far. */
  get arrivals(): number {
    return this.#arrivals;
  }

  get inside(): number {
    return this.#inside;
  }

  /** The largest number of callers that were inside `pass()` at the same time. */
  get mostInside(): number {
    return this.#mostInside;
  }

  async pass(): Promise<void> {
    this.#arrivals += 1;
    this.#inside += 1;
    this.#mostInside = Math.max(this.#mostInside, this.#inside);
    try {
      if (this.#isOpen) return;
      const gate = deferred();
      this.#gates.push(gate);
      await gate.promise;
    } finally {
      this.#inside -= 1;
    }
  }

  async arrived(count = 1): Promise<void> {
    await eventually(() => this.#arrivals >= count);
  }

  /** Lets the longest-waiting caller continue. */
  letOne(): void {
    this.#gates.shift()?.resolve();
  }

  /** Lets all waiting callers continue, and lets future callers through without waiting. */
  open(): void {
    this.#isOpen = true;
    for (const gate of this.#gates.splice(0)) gate.resolve();
  }
}
