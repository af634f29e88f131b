import type { Transaction, TransactionStart } from '../../context/transaction.interface.js';
import type { AcquireOptions } from '../acquire-options.interface.js';

/** True for a listener, and for other work that its caller does not await. */
export function isDetached({ reentry, isListener }: Pick<AcquireOptions, 'reentry' | 'isListener'>): boolean {
  return reentry === 'wait' || (isListener === true && reentry !== 'share');
}

/** The open transactions that one call may be in, by how the call knows them. */
export class CallTransactions {
  static readonly NONE = new CallTransactions([], [], []);

  readonly all: readonly Transaction[];

  /**
   * @param given - from the call's arguments and its `transaction` option.
   * @param around - from the callbacks that the call runs in, and from the libraries' own contexts.
   * @param starts - the oldest first.
   */
  constructor(
    private readonly given: readonly Transaction[],
    private readonly around: readonly Transaction[],
    private readonly starts: readonly TransactionStart[],
  ) {
    this.all = [...new Set([...given, ...around, ...starts.map(({ transaction }) => transaction)])];
  }

  get givenOnly(): CallTransactions {
    return new CallTransactions(this.given, [], []);
  }

  /**
   * A loop that does not await its transactions passes each start on to all later ones. So the latest is the call's
   * own.
   */
  get latestStart(): TransactionStart | undefined {
    return this.starts.findLast(({ transaction }) => transaction.isOpen);
  }

  /** False if the call only knows the transaction by a start, and so may be a sibling. */
  isCertainlyIn(transaction: Transaction): boolean {
    return this.given.includes(transaction) || this.around.includes(transaction);
  }

  /** False for a transaction that the call only knows by an earlier start than its latest. */
  isOwn(transaction: Transaction): boolean {
    return this.isCertainlyIn(transaction) || this.latestStart?.transaction === transaction;
  }

  isInherited(transaction: Transaction): boolean {
    return this.around.includes(transaction) || this.#hasStartOf(transaction);
  }

  /**
   * The start under which other calls may borrow what this call keeps. An app that passes a transaction allows none.
   */
  lendingStartFor(transaction: Transaction): TransactionStart | undefined {
    return this.#hasStartOf(transaction) && !this.given.includes(transaction) ? this.latestStart : undefined;
  }

  #hasStartOf(transaction: Transaction): boolean {
    return this.starts.some((start) => start.transaction === transaction);
  }

  /**
   * Whether the call may borrow a key that `transaction` keeps. A sibling that borrows would read old data. So a start
   * only gives access to the keys of calls that had that same latest start.
   *
   * @param keptUnder - the `lendingStartFor()` of the calls that have used the key. `undefined` if one of them had
   *   none.
   */
  mayBorrow(transaction: Transaction, keptUnder: TransactionStart | undefined): boolean {
    if (this.isCertainlyIn(transaction)) return true;
    return keptUnder !== undefined && (keptUnder === this.latestStart || !keptUnder.transaction.isOpen);
  }
}
