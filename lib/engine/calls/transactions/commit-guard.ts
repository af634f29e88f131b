import { isPlannedEnd, LockLostError } from '../../../errors/lock-lost.error.js';
import { replaceMessage } from '../../../errors/lock-not-acquired.error.js';
import type { Transaction } from '../../context/transaction.interface.js';
import type { HeldLock } from '../../lock/held-lock.js';
import type { LockHandle } from '../../lock/lock-handle.js';
import { unreleasedLocksInScope } from '../../scope/async-scope.js';
import { EXCLUSIVE } from '../../store/permits.js';
import type { AcquireOptions } from '../acquire-options.interface.js';

/** The calls whose work may commit after a loss: see `guardsCommits()`. */
export const exemptLocks = new WeakSet<LockHandle>();

/** A job or a leader may save its progress after a loss. The holder of a lock from `acquire()` checks it itself. */
export function guardsCommits(
  options: Pick<AcquireOptions, 'transaction' | 'isName' | 'isInternal' | 'isManual'>,
): boolean {
  const { transaction, isName, isInternal, isManual } = options;
  return transaction !== false && isName !== true && isInternal !== true && isManual !== true;
}

/**
 * Refuses the commit of one transaction if a lock has been lost under which it ran a query. Another holder may have
 * written since. It does not matter whether the transaction is inside the lock or around it.
 */
export class CommitGuard {
  static readonly #guards = new WeakMap<Transaction, CommitGuard>();

  readonly #locks = new Set<HeldLock>();
  /** Performance: a query does not look at each key of these locks again. */
  readonly #seen = new WeakSet<LockHandle>();

  /** The first call has to come before the transaction's first query. */
  static of(transaction: Transaction): CommitGuard {
    return this.#guards.getOrInsertComputed(transaction, () => new CommitGuard(transaction));
  }

  private constructor(transaction: Transaction) {
    transaction.onQuery(() => this.#addAll(this.#newLocksInScope()));
    transaction.onCommit(() => {
      const unseen = this.#newLocksInScope();
      if (unseen.length > 0 && transaction.mayHaveUncountedWrites) this.#addAll(unseen);
      this.#check();
    });
  }

  add(lock: HeldLock): void {
    this.#locks.add(lock);
  }

  #newLocksInScope(): LockHandle[] {
    return unreleasedLocksInScope().filter((lock) => !this.#seen.has(lock) && !exemptLocks.has(lock));
  }

  #addAll(handles: readonly LockHandle[]): void {
    for (const handle of handles) {
      this.#seen.add(handle);
      for (const { lock, permits } of handle.claims) if (permits === EXCLUSIVE) this.add(lock);
    }
  }

  #check(): void {
    for (const { loss } of this.#locks) if (loss !== undefined && !isPlannedEnd(loss)) throw refusalFor(loss);
  }
}

function refusalFor(loss: LockLostError): LockLostError {
  const error = new LockLostError({ key: loss.key as string, reason: loss.reason, cause: loss });
  const consequence =
    'A transaction that ran under it was not committed: see docs/transactions.md#when-the-lock-is-lost.';
  replaceMessage(error, `${loss.message} ${consequence}`);
  return error;
}
