import { isPlannedEnd, LockLostError } from '../../../../api/errors/lock-lost.error.js';
import { replaceMessage } from '../../../../api/errors/lock-not-acquired.error.js';
import type { Transaction } from '../../context/transaction.interface.js';
import type { HeldLock } from '../../holder/held-lock.js';
import type { LockHandle } from '../../holder/lock-handle.js';
import { unreleasedLocksInScope } from '../../scope/async-scope.js';
import { EXCLUSIVE } from '../../store/permits.js';
import type { AcquireOptions } from '../acquire-options.interface.js';
import { isDetached } from './call-transactions.js';

/** Whether the loss of a call's lock, or of the locks around it, prevents the commits of the call's work. */
export interface CommitTerms {
  readonly isGuarded: boolean;
  /** True if nobody awaits the call, so that its work is not under the locks around it. */
  readonly isDetached: boolean;
  /**
   * The call's decorated method. It is stored here because a lock that is shared with an earlier call has that call's
   * method as its `target`.
   */
  readonly target?: string | undefined;
}

const USUAL_TERMS: CommitTerms = { isGuarded: true, isDetached: false };

/** Performance: a lock with `USUAL_TERMS` gets no entry. */
export const commitTerms = new WeakMap<LockHandle, CommitTerms>();

/**
 * Whether losing this call's lock prevents the commit of its transactions. Jobs and leaders are exempt, because they
 * may save their progress after a loss. So is a lock from `acquire()`, whose holder checks for a loss itself.
 */
export function guardsCommits({
  transaction,
  isName,
  isInternal,
  isManual,
}: Pick<AcquireOptions, 'transaction' | 'isName' | 'isInternal' | 'isManual'>): boolean {
  return transaction !== false && isName !== true && isInternal !== true && isManual !== true;
}

/** Returns `undefined` for the usual terms, and for a lock from `acquire()`, which is in no scope. */
export function commitTermsOf(options: AcquireOptions): CommitTerms | undefined {
  if (options.isManual === true || (guardsCommits(options) && !isDetached(options))) return undefined;
  return { isGuarded: guardsCommits(options), isDetached: isDetached(options), target: options.target };
}

/**
 * Refuses the commit of one transaction if a lock has been lost under which it ran a query. Another holder may have
 * written since. It does not matter whether the transaction is inside the lock or around it.
 *
 * If a transaction is opened inside a lock, the lock is never notified of it. So the transaction owns and calls the
 * guard.
 */
export class CommitGuard {
  readonly #locks = new Set<Pick<HeldLock, 'loss'>>();
  /**
   * Performance: the locks of the previous query. The next query skips them, instead of adding each of their keys
   * again.
   */
  #lastAdded: readonly LockHandle[] = [];

  constructor(private readonly transaction: Pick<Transaction, 'queries' | 'mayHaveUncountedWrites'>) {}

  add(lock: Pick<HeldLock, 'loss'>): void {
    this.#locks.add(lock);
  }

  /** Call it in the query's async context. */
  onQuery(): void {
    this.#addAll(guardedLocksInScope());
  }

  /** Call it just before the commit. If it returns an error, roll back instead, and fail with that error. */
  refusal(): LockLostError | undefined {
    const { transaction } = this;
    // `onQuery()` misses a lock if the writes were not counted as queries, or were sent from another async context. So
    // also add the locks under which the commit itself runs.
    const around = guardedLocksInScope();
    if (around.length > 0 && (transaction.queries > 0 || transaction.mayHaveUncountedWrites)) this.#addAll(around);

    for (const { loss } of this.#locks) if (loss !== undefined && !isPlannedEnd(loss)) return refusalFor(loss);
    return undefined;
  }

  /** Performance: an ended transaction can outlive its locks, and must not keep them in memory. */
  clear(): void {
    this.#locks.clear();
    this.#lastAdded = [];
  }

  #addAll(handles: readonly LockHandle[]): void {
    for (const handle of handles.filter((each, index) => each !== this.#lastAdded[index])) {
      for (const { lock, permits } of handle.claims) if (permits === EXCLUSIVE) this.add(lock);
    }
    this.#lastAdded = handles;
  }
}

function guardedLocksInScope(): LockHandle[] {
  const guarded: LockHandle[] = [];
  let detached: CommitTerms | undefined;

  for (const lock of unreleasedLocksInScope()) {
    const terms = commitTerms.get(lock) ?? USUAL_TERMS;
    // Stop after a call that nobody awaits, because the locks further out do not cover its work. The other
    // `@WithLock()` decorators on the same method still belong to that call.
    const isSameCall = detached?.target !== undefined && detached.target === (terms.target ?? lock.target);
    if (detached !== undefined && !isSameCall) break;

    if (terms.isGuarded) guarded.push(lock);
    if (terms.isDetached) detached = terms;
  }
  return guarded;
}

function refusalFor(loss: LockLostError): LockLostError {
  const error = new LockLostError({ key: loss.key as string, reason: loss.reason, cause: loss });
  const consequence =
    'A transaction that ran under it was not committed: see docs/transactions.md#when-the-lock-is-lost.';
  replaceMessage(error, `${loss.message} ${consequence}`);
  return error;
}
