import type { LockLostError } from '../../../api/errors/lock-lost.error.js';

/**
 * One database transaction, including its savepoints. An adapter returns the same object for as long as the transaction
 * is open, however it was found. No member throws.
 */
export interface Transaction {
  /** Grows with each query. Statements that only control the transaction, such as `SAVEPOINT`, do not count. */
  readonly queries: number;
  /** True if work may have changed what the transaction will commit, although `queries` has not grown. */
  readonly mayHaveUncountedWrites: boolean;
  /** True if the transaction already reads from a snapshot, so that it cannot see what others commit from now on. */
  readonly hasSnapshot: boolean;
  /** False once the database has ended the transaction, or its last commit or rollback has failed. */
  readonly isOpen: boolean;
  /** The transaction rolls back instead of committing if one of the added locks is lost. */
  readonly commitGuard: { add(lock: { readonly loss: LockLostError | undefined }): void };
  /**
   * Calls `listener` before each query, in that query's async context and before `queries` grows. If the listener
   * throws, the query fails without being sent.
   */
  onQuery(listener: () => void): void;
  /** Calls `listener` once when the transaction ends, before the code that awaits its end continues. */
  onEnd(listener: () => void): void;
}

/**
 * A step by which the app has opened a transaction without a callback. All code that follows that step inherits it.
 * That includes *siblings*: if a function takes the step before its first `await`, its caller's other work inherits the
 * step too, although that work is not in the transaction.
 */
export interface TransactionStart {
  readonly transaction: Transaction;
}

/** Finds the transactions of the app's database libraries. */
export interface TransactionFinder {
  /** False until a database library has been found. */
  readonly hasLibraries: boolean;
  /** The open transactions that the running code is certainly in. Never throws. */
  around(): readonly Transaction[] | undefined;
  /** The open transactions that the running code has inherited from earlier code, the oldest first. Never throws. */
  starts(): readonly TransactionStart[] | undefined;
  /**
   * The open transaction of the library's object that the app has passed as the `transaction` option.
   *
   * @throws {RedisLockOptionsError} when that object cannot be followed.
   */
  named(handle: object): Transaction | undefined;
}
