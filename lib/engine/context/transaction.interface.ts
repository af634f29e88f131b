/**
 * One database transaction, including its savepoints. An adapter returns the same object for as long as the transaction
 * is open, however it was found. No member throws.
 */
export interface Transaction {
  /** Grows with each query. It is `NaN` if the library's queries cannot be counted. */
  readonly queries: number;
  /** True if the transaction may already read from a snapshot, so that it cannot see what others commit from now on. */
  readonly hasSnapshot: boolean;
  /** False once the database has answered the commit or rollback, or that command has failed. */
  readonly isOpen: boolean;
  /** Calls `listener` once when the transaction ends, before the code that awaits its end continues. */
  onEnd(listener: () => void): void;
}
