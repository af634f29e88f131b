import { printValue } from '../../../../api/errors/print-value.js';
import { RedisLockOptionsError } from '../../../../api/errors/redis-lock-options.error.js';
import type { Transaction, TransactionStart } from '../../context/transaction.interface.js';
import type { Claim } from '../../holder/claim.js';
import type { HeldLock } from '../../holder/held-lock.js';
import type { LockHandle } from '../../holder/lock-handle.js';
import { locksInScope } from '../../scope/async-scope.js';
import { ManualHolder } from '../../scope/manual-holder.js';

/**
 * How sure it is that a call is in a transaction: the results of `isCertainlyIn()`, `isOwn()` and `lendingStartFor()`
 * in `CallTransactions`.
 */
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
  /**
   * How sure it is that the call is in the transaction. An inner call that is certainly in the transaction replaces
   * this value with its own.
   */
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
 * If a transaction takes its snapshot before a lock is acquired, it cannot see what the lock's previous holder commits
 * in between. So a lock counts as *late* unless the transaction's first query ran under it, or while the transaction
 * kept it. The rule does not depend on whether the call had to wait, so an app's first test finds a late lock.
 */
export class WorkWatch {
  readonly #works = new Map<Claim, Work>();
  /**
   * The calls with a lock from `acquire()` that have not queried yet. Performance: each query scans this set, so
   * removing a call at its first query keeps a batch of such locks at linear time.
   */
  readonly #manualWorks = new Set<Work>();
  /**
   * Performance: the locks under which a query has already run. Later queries skip them, instead of checking each key
   * again.
   */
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
    // Only the call that acquired a lock can make it late. A later call that shares the lock does not change that.
    if (mayBeLate && claim.lender === undefined) this.#lateLocks.add(claim.lock);
  }

  /** Makes the next query check this lock again. Call it before `add()` for any of the lock's keys. */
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
    // A batching loader may send this call's query from another call's async context. So if the call is certainly in
    // the transaction, any query since it began counts. Otherwise only queries from its own code do.
    const hasRunQuery = standing.isCertain ? transaction.queries !== queriesBefore : hasQueried;
    return transaction.isOpen && (hasRunQuery || (standing.isOwn && transaction.mayHaveUncountedWrites));
  }

  /** The work of the call that has `claim`, or of the outer call that it is a part of. */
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
    // `acquire()` marks its caller's async context with a `ManualHolder`. That mark can be missing here, as when a
    // helper function has awaited something before it called `acquire()`. So the mark is only required if it is
    // uncertain whether the lock was acquired in this transaction.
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
