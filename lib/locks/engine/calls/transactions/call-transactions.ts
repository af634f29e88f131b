import type { Transaction, TransactionStart } from '../../context/transaction.interface.js';
import type { AcquireOptions } from '../acquire-options.interface.js';

/** True for a listener, and for other work that its caller does not await. */
export function isDetached({ reentry, isListener }: Pick<AcquireOptions, 'reentry' | 'isListener'>): boolean {
  return reentry === 'wait' || (isListener === true && reentry !== 'share');
}

/**
 * The open transactions that one call may be in, grouped by how they were found: passed to the call, around it in the
 * async context, or inherited from earlier code. A *start* (`TransactionStart`) is the step in which that code opened a
 * transaction without a callback.
 */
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
   * Identifies the newest inherited transaction that is still open, which counts as the call's own. A call can inherit
   * several: if a loop opens transactions without awaiting them, each iteration also inherits those of the earlier
   * iterations.
   */
  get latestStart(): TransactionStart | undefined {
    return this.starts.findLast(({ transaction }) => transaction.isOpen);
  }

  /**
   * False if the call has only inherited the transaction from earlier code. The call may then be a sibling: concurrent
   * work that is not in the transaction (see `TransactionStart`).
   */
  isCertainlyIn(transaction: Transaction): boolean {
    return this.given.includes(transaction) || this.around.includes(transaction);
  }

  /** True if the call is certainly in the transaction, or if that is the transaction of its `latestStart`. */
  isOwn(transaction: Transaction): boolean {
    return this.isCertainlyIn(transaction) || this.latestStart?.transaction === transaction;
  }

  isInherited(transaction: Transaction): boolean {
    return this.around.includes(transaction) || this.#hasStartOf(transaction);
  }

  /**
   * The `latestStart` that another call must have to use the keys that `transaction` keeps for this call: see
   * `mayBorrow()`. `undefined` if the app has passed the transaction explicitly. Inheriting the transaction is then not
   * enough to use its keys.
   */
  lendingStartFor(transaction: Transaction): TransactionStart | undefined {
    return this.#hasStartOf(transaction) && !this.given.includes(transaction) ? this.latestStart : undefined;
  }

  #hasStartOf(transaction: Transaction): boolean {
    return this.starts.some((start) => start.transaction === transaction);
  }

  /**
   * Whether the call may use a key that `transaction` keeps, instead of waiting for it. A call that has only inherited
   * the transaction may be running outside it, and would read old data. So such a call may only use the key if it was
   * kept by calls with the same `latestStart`, or if the transaction of their `latestStart` has ended.
   *
   * @param keptUnder - the `lendingStartFor()` of the calls that have used the key. `undefined` if one of them had
   *   none.
   */
  mayBorrow(transaction: Transaction, keptUnder: TransactionStart | undefined): boolean {
    if (this.isCertainlyIn(transaction)) return true;
    return keptUnder !== undefined && (keptUnder === this.latestStart || !keptUnder.transaction.isOpen);
  }
}
