import type { Dice } from '../../../support/random.mjs';
import type { Fault, Plan } from './plan.js';

/** Plans deploys and scaling step by step. Like an orchestrator, it starts a new replica before stopping an old one. */
export class Rollouts {
  readonly faults: Fault[] = [];
  now = 0;
  /** The slots that are in use, the oldest first. */
  readonly #slots: number[];
  #nextSlot: number;

  constructor(
    private readonly plan: Plan,
    private readonly dice: Dice,
  ) {
    this.#slots = [...plan.skews.keys()];
    this.#nextSlot = this.#slots.length;
  }

  /** Delays the next step until at least `time`, and returns the time of that step. */
  waitUntil(time: number): number {
    this.now = Math.max(this.now, time);
    return this.now;
  }

  /** A rolling deploy, which replaces the replicas one by one. */
  deploy(): void {
    for (let left = this.#slots.length; left > 0; left -= 1) {
      this.add();
      this.#remove(0);
    }
  }

  add(): void {
    this.#slots.push(this.#nextSlot);
    this.#plan('is added', this.#nextSlot);
    this.#nextSlot += 1;
  }

  removeOne(): void {
    this.#remove(this.dice.below(this.#slots.length));
  }

  removeNewest(): void {
    this.#remove(this.#slots.length - 1);
  }

  #remove(index: number): void {
    if (this.#slots.length === 1) return;

    for (const slot of this.#slots.splice(index, 1)) this.#plan('is scaled down', slot);
  }

  #plan(kind: Fault['kind'], slot: number): void {
    const { dice, plan } = this;
    this.faults.push({ at: this.now, kind, slot, ms: 0 });
    this.now += 100 + dice.below(dice.pick(1_000, 10_000, plan.period));
  }
}
