import type { Transaction } from '../../../../lib/engine/context/transaction.interface.js';

/** A database transaction without a database. */
export class SimulatedTransaction implements Transaction {
  readonly hasSnapshot = false;
  queries = 0;
  isOpen = true;
  readonly #listeners: (() => void)[] = [];

  constructor(readonly name: string) {}

  onEnd(listener: () => void): void {
    this.#listeners.push(listener);
  }

  end(): void {
    this.isOpen = false;
    for (const listener of this.#listeners.splice(0)) listener();
  }
}
