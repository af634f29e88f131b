import { CommitGuard } from '../../../../lib/locks/engine/calls/transactions/commit-guard.js';
import type { Transaction } from '../../../../lib/locks/engine/context/transaction.interface.js';

/** How the calls in a transaction can know it. */
export const WAYS_TO_KNOW = ['argument', 'callback', 'start', 'start and argument'] as const;

export interface TransactionTraits {
  readonly knownBy: (typeof WAYS_TO_KNOW)[number];
  /** Whether the first query takes a snapshot. */
  readonly usesSnapshot: boolean;
  readonly mayHaveUncountedWrites: boolean;
}

/** A database transaction without a database. */
export class SimulatedTransaction implements Transaction {
  queries = 0;
  isOpen = true;
  readonly commitGuard = new CommitGuard(this);
  readonly #queryListeners: (() => void)[] = [];
  readonly #endListeners: (() => void)[] = [];

  constructor(
    readonly name: string,
    readonly traits: TransactionTraits,
  ) {}

  get mayHaveUncountedWrites(): boolean {
    return this.traits.mayHaveUncountedWrites;
  }

  get hasSnapshot(): boolean {
    return this.traits.usesSnapshot && this.queries > 0;
  }

  /** Whether its calls get it as an argument. */
  get isPassed(): boolean {
    return this.traits.knownBy === 'argument' || this.traits.knownBy === 'start and argument';
  }

  onQuery(listener: () => void): void {
    this.#queryListeners.push(listener);
  }

  onEnd(listener: () => void): void {
    this.#endListeners.push(listener);
  }

  /** Throws if a listener refuses the query, which then does not count. */
  query(): void {
    for (const listener of this.#queryListeners) listener();
    this.commitGuard.onQuery();
    this.queries += 1;
  }

  /** Ends the transaction. Throws if a lock refuses the commit. */
  commit(): void {
    const refusal = this.commitGuard.refusal();
    this.end();
    if (refusal !== undefined) throw refusal;
  }

  end(): void {
    this.isOpen = false;
    for (const listener of this.#endListeners.splice(0)) listener();
  }
}
