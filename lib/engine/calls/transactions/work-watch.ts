import { printValue } from '../../../errors/print-value.js';
import { RedisLockOptionsError } from '../../../errors/redis-lock-options.error.js';
import type { Transaction, TransactionStart } from '../../context/transaction.interface.js';
import type { Claim } from '../../lock/claim.js';
import type { HeldLock } from '../../lock/held-lock.js';
import type { LockHandle } from '../../lock/lock-handle.js';
import { locksInScope } from '../../scope/async-scope.js';
import { ManualHolder } from '../../scope/manual-holder.js';

/** How a call knows a transaction: see the methods of `CallTransactions`. */
export interface Standing {
  readonly isCertain: boolean;
  readonly isOwn: boolean;
  readonly lendingStart: TransactionStart | undefined;
}

/** What one call does in one transaction while it holds its lock. */
export interface Work {
  readonly claim: Claim;
  /** The decorated method, for errors. */
  readonly target: string | undefined;
  /** Set for a lock from `acquire()`. */
  readonly holder: ManualHolder | undefined;
  /** An inner call that knows the transaction better replaces this. */
  standing: Standing;
  /** True once a query came from the call's own code. */
  hasQueried: boolean;
  /** The transaction's `queries` when the work began. */
  readonly queriesBefore: number;
}

/**
 * Attributes the queries of one transaction to the calls that hold a lock in it, and refuses those that would read old
 * data.
 *
 * A snapshot hides what the previous holder has committed since. So a lock is *late* unless the transaction's first
 * query was part of its work, or ran while the transaction kept it. That does not depend on how long the call has
 * waited, so an app's first test finds a late lock.
 */
export class WorkWatch {
  readonly #works = new Map<Claim, Work>();
  /** Performance: a call leaves this set with its first query, so that a batch of such locks takes linear time. */
  readonly #manualWorks = new Set<Work>();
  /** Performance: the locks whose works have all queried, so that a query does not look at each key again. */
  readonly #queriedLocks = new WeakSet<LockHandle>();
  readonly #lateLocks = new WeakSet<HeldLock>();

  constructor(
    private readonly transaction: Transaction,
    private readonly keptLocks: () => Iterable<HeldLock>,
  ) {
    transaction.onQuery(() => this.#onQuery());
  }

  /** @param mayBeLate - false if the lock is older than the transaction. */
  add(work: Work, mayBeLate: boolean): void {
    const { claim } = work;
    this.#works.set(claim, work);
    if (work.holder !== undefined) this.#manualWorks.add(work);
    // A borrowed lock is as late as it was for its first call.
    if (mayBeLate && claim.lender === undefined) this.#lateLocks.add(claim.lock);
  }

  /** Call it before adding works to a lock. */
  reconsider(lock: LockHandle): void {
    this.#queriedLocks.delete(lock);
  }

  remove(work: Work): void {
    this.#works.delete(work.claim);
    this.#manualWorks.delete(work);
  }

  /** The works that have used the transaction so far, and whose keys it will therefore keep. */
  usingWorks(): Iterable<Work> {
    return this.#works.values().filter((work) => this.hasUsed(work));
  }

  hasUsed({ standing, hasQueried, queriesBefore }: Work): boolean {
    const { transaction } = this;
    // A loader may send the work's query in the async context of another call. So any query counts, unless the call may
    // be a sibling.
    const hasRunQuery = standing.isCertain ? transaction.queries !== queriesBefore : hasQueried;
    return transaction.isOpen && (hasRunQuery || (standing.isOwn && transaction.mayHaveUncountedWrites));
  }

  /** The work of this claim, or of the outer call that it is a part of. */
  workOf(claim: Claim): Work | undefined {
    const nearest = claim.findNearest((each) => this.#works.has(each));
    return nearest && this.#works.get(nearest);
  }

  #onQuery(): void {
    const { hasSnapshot, queries } = this.transaction;
    if (queries === 0) for (const lock of this.keptLocks()) this.#lateLocks.delete(lock);
    if (this.#works.size === 0) return;

    const locks = locksInScope().filter((lock) => !this.#queriedLocks.has(lock));
    const works = this.#runningWorks(locks);
    const late = hasSnapshot ? works.find(({ claim }) => this.#lateLocks.has(claim.lock)) : undefined;
    if (late !== undefined) throw lateLockError(late);

    for (const lock of locks) this.#queriedLocks.add(lock);
    for (const work of works) {
      work.hasQueried = true;
      this.#manualWorks.delete(work);
      this.#lateLocks.delete(work.claim.lock);
    }
  }

  /** The works that the running code is a part of. */
  #runningWorks(locks: readonly LockHandle[]): Work[] {
    const scoped = locks.flatMap(({ claims }) => claims.flatMap((claim) => this.workOf(claim) ?? []));
    // A helper that awaits something before `acquire()` does not mark its caller. So only a sibling is left out.
    const manual = [...this.#manualWorks].filter(
      ({ standing, holder }) => standing.isCertain || holder === ManualHolder.current,
    );
    return [...scoped, ...manual];
  }
}

function lateLockError({ claim, target }: Work): RedisLockOptionsError {
  const lock = target === undefined ? `Lock ${printValue(claim.key)}` : `The lock of ${target}`;
  const message =
    `${lock} came after its transaction's snapshot, so this query could miss the previous holder's writes. ` +
    'Open the transaction inside the lock, as in withLock(key, () => db.transaction(fn)), ' +
    "or, in SQL, pass READ COMMITTED to the transaction, even if that is the server's default. " +
    "If the lock protects none of the transaction's data, pass transaction: false. See docs/transactions.md#snapshots.";
  return new RedisLockOptionsError({ option: 'transaction', key: claim.key, message });
}
