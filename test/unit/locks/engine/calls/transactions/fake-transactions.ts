import { AsyncLocalStorage } from 'node:async_hooks';
import { RedisLockOptionsError } from '../../../../../../lib/index.js';
import { CommitGuard } from '../../../../../../lib/locks/engine/calls/transactions/commit-guard.js';
import type {
  Transaction,
  TransactionFinder,
  TransactionStart,
} from '../../../../../../lib/locks/engine/context/transaction.interface.js';

export class FakeTransaction implements Transaction {
  queries = 0;
  mayHaveUncountedWrites = false;
  isOpen = true;
  readonly commitGuard = new CommitGuard(this);
  readonly #queryListeners: (() => void)[] = [];
  readonly #endListeners: (() => void)[] = [];

  constructor(private readonly level: 'read committed' | 'snapshot' = 'read committed') {}

  get hasSnapshot(): boolean {
    return this.level === 'snapshot' && this.queries > 0;
  }

  onQuery(listener: () => void): void {
    this.#queryListeners.push(listener);
  }

  onEnd(listener: () => void): void {
    this.#endListeners.push(listener);
  }

  /** Throws if a lock refuses the query, which then does not count. */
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

/** Stands for the hooks in a database library. */
export class FakeFinder implements TransactionFinder {
  readonly hasLibraries = true;
  readonly #around = new AsyncLocalStorage<readonly Transaction[]>();
  readonly #starts = new AsyncLocalStorage<readonly TransactionStart[]>();
  readonly #startOf = new WeakMap<Transaction, TransactionStart>();
  readonly #named = new WeakMap<object, Transaction>();

  /** Runs `body` as the transaction's callback. */
  runInside<T>(transaction: Transaction, body: () => T): T {
    return this.#around.run([...(this.around() ?? []), transaction], body);
  }

  /** Runs `body` as code that has inherited the transaction's start. A transaction has one start. */
  runAfterStart<T>(transaction: Transaction, body: () => T): T {
    const start = this.#startOf.getOrInsert(transaction, { transaction });
    return this.#starts.run([...(this.starts() ?? []), start], body);
  }

  /** Creates a library's object for the `transaction` option. */
  handleOf(transaction: Transaction): object {
    const handle = {};
    this.#named.set(handle, transaction);
    return handle;
  }

  around(): readonly Transaction[] | undefined {
    return this.#around.getStore()?.filter(({ isOpen }) => isOpen);
  }

  starts(): readonly TransactionStart[] | undefined {
    return this.#starts.getStore()?.filter(({ transaction }) => transaction.isOpen);
  }

  named(handle: object): Transaction | undefined {
    const transaction = this.#named.get(handle);
    if (transaction === undefined) throw new RedisLockOptionsError({ option: 'transaction', message: 'Unknown.' });
    return transaction.isOpen ? transaction : undefined;
  }
}
