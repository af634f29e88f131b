import type { Transaction, TransactionStart } from '../../context/transaction.interface.js';
import type { Claim } from '../../holder/claim.js';
import { LockHandle } from '../../holder/lock-handle.js';
import type { ManualHolder } from '../../scope/manual-holder.js';
import { EXCLUSIVE } from '../../store/permits.js';
import type { AcquireOptions } from '../acquire-options.interface.js';
import type { CallTransactions } from './call-transactions.js';
import { guardsCommits } from './commit-guard.js';
import { WorkWatch, type Work } from './work-watch.js';

interface KeptKey {
  /** A call's right to use the key. The call has released it, and it now lasts until the transaction ends. */
  readonly claim: Claim;
  /** See `CallTransactions.mayBorrow()`. */
  start: TransactionStart | undefined;
}

interface LocksOfTransaction {
  readonly kept: Map<string, KeptKey>;
  /** For each key, the calls in the transaction that are waiting for it. */
  readonly waiters: Map<string, Set<() => void>>;
  readonly works: WorkWatch;
}

/** A call that holds a lock, and may use transactions under it. */
export interface FollowedCall {
  readonly transactions: CallTransactions;
  readonly options: Pick<AcquireOptions, 'target' | 'transaction' | 'isName' | 'isManual'>;
  /** Set for a lock from `acquire()`. */
  readonly holder?: ManualHolder | undefined;
  /**
   * True if the lock was acquired before this point, as for a handler that locks before its pipes. A transaction that
   * the call has inherited then counts as opened inside the lock.
   */
  readonly isAcquiredEarlier?: boolean;
}

/**
 * Keeps a lock until the database transactions that its work has used have ended, as the database keeps its row locks.
 * Otherwise the next holder would read old data. The caller's own release returns at once.
 *
 * A call in the same transaction must not wait for that end. So the call *borrows* the keys that its transaction keeps:
 * it uses them without acquiring them. A call that is already waiting is notified. A *claim* is one call's right to use
 * a held key (see `Claim`).
 */
export class TransactionKeeper {
  readonly #locks = new WeakMap<Transaction, LocksOfTransaction>();
  /** For each key, how many of its claims are kept by transactions. */
  readonly #keptCounts = new Map<string, number>();

  get keepsAny(): boolean {
    return this.#keptCounts.size > 0;
  }

  /** Whether any transaction of this process keeps the key. */
  keeps(key: string): boolean {
    return this.#keptCounts.has(key);
  }

  *keysKeptBy(transactions: readonly Transaction[]): Iterable<string> {
    for (const transaction of transactions) yield* this.#locksOf(transaction).kept.keys();
  }

  /** The keys that stay locked until the transaction ends: those that it keeps, or will keep when their calls end. */
  keysBoundTo(transaction: Transaction): Set<string> {
    return new Set(this.#boundTo(transaction).map(({ claim }) => claim.key));
  }

  /**
   * Whether a waiting call keeps `transaction` from ending and releasing its keys. The call counts as part of the
   * transaction if it would be allowed to use one of those keys.
   */
  isHeldUpBy(transaction: Transaction, call: CallTransactions): boolean {
    return this.#boundTo(transaction).some(({ start }) => call.mayBorrow(transaction, start));
  }

  *#boundTo(transaction: Transaction): Generator<KeptKey> {
    const { kept, works } = this.#locksOf(transaction);
    yield* kept.values().filter(({ claim }) => claim.lock.isHeld);
    for (const { claim, standing } of works.usingWorks()) {
      if (claim.lock.isHeld) yield { claim, start: standing.lendingStart };
    }
  }

  /** The claims with which the call's own transactions keep `key`. */
  keptFor(key: string, transactions: CallTransactions): Claim[] {
    return transactions.all.flatMap((transaction) => {
      const kept = this.#locks.get(transaction)?.kept.get(key);
      return kept?.claim.canLend === true && transactions.mayBorrow(transaction, kept.start) ? kept.claim : [];
    });
  }

  /**
   * The claims on `key` that a call in these transactions may borrow from. If the kept key came from an outer call that
   * still runs, only calls inside that outer call may use the key.
   */
  lendersOf(key: string, transactions: CallTransactions, outer: readonly Claim[]): Claim[] {
    const isFree = ({ runningLenders: [running] }: Claim): boolean =>
      running === undefined || outer.some((claim) => claim.findNearest((each) => each === running));

    return this.keptFor(key, transactions).filter(isFree);
  }

  /**
   * Calls `onKept` when the call may have become able to use one of the keys through its transactions. Returns a
   * function to stop that.
   */
  watch(keys: readonly string[], transactions: CallTransactions, onKept: () => void): () => void {
    const listener = (): void => {
      if (keys.some((key) => this.keptFor(key, transactions).length > 0)) onKept();
    };
    const all = transactions.all.map((transaction) => this.#locksOf(transaction).waiters);
    for (const waiters of all) {
      for (const key of keys) waiters.getOrInsert(key, new Set()).add(listener);
    }

    return () => {
      for (const waiters of all) {
        for (const key of keys) {
          waiters.get(key)?.delete(listener);
          if (waiters.get(key)?.size === 0) waiters.delete(key);
        }
      }
    };
  }

  /**
   * Makes each of the lock's keys stay locked after its release, until the transactions that the call has used under it
   * have ended.
   */
  follow(lock: LockHandle, call: FollowedCall): void {
    for (const transaction of call.transactions.all) this.#locks.get(transaction)?.works.reconsider(lock);

    for (const claim of lock.claims) {
      // Readers and the holders of permits run beside others anyway, so their locks protect no writes.
      if (claim.permits !== EXCLUSIVE) continue;

      const works = this.#addWorks(claim, call);
      claim.follow([...works.keys()], () => {
        for (const [transaction, work] of works) this.#locksOf(transaction).works.remove(work);

        const uses = new Map(works.entries().filter(([each, work]) => this.#locksOf(each).works.hasUsed(work)));
        if (guardsCommits(call.options)) for (const each of uses.keys()) each.commitGuard.add(claim.lock);
        if (!claim.lock.isHeld) return;

        this.#keep(claim, uses);

        // `maxHold` and `renew: false` limit a call's work. The commit needs the lock however long it takes.
        const isOnlyKept = claim.runningLenders.length === 0;
        if (isOnlyKept && claim.findNearest(({ wasKept }) => wasKept)) claim.lock.removeLimits();
      });
    }
  }

  /**
   * Starts tracking the call's queries in each of its open transactions. Skips a transaction in which this use of the
   * key is already tracked, such as by the outer call that holds the key.
   */
  #addWorks(claim: Claim, { transactions, options, holder, isAcquiredEarlier }: FollowedCall): Map<Transaction, Work> {
    const added = new Map<Transaction, Work>();
    if (options.transaction === false) return added;

    for (const transaction of transactions.all.filter(({ isOpen }) => isOpen)) {
      const { works } = this.#locksOf(transaction);
      const standing = {
        isCertain: transactions.isCertainlyIn(transaction),
        isOwn: transactions.isOwn(transaction),
        lendingStart: transactions.lendingStartFor(transaction),
      };
      if (claim.isFollowedFor(transaction)) {
        const outerWork = works.workOf(claim);
        if (outerWork?.standing.lendingStart !== undefined && standing.isCertain) outerWork.standing = standing;
        continue;
      }

      // Unrelated calls may share one `ManualHolder`. So the holder only identifies this call's queries in the call's
      // own transaction, and not in an earlier transaction that the call has merely inherited.
      const work = {
        claim,
        target: options.target,
        holder: standing.isOwn ? holder : undefined,
        standing,
        hasQueried: false,
        queriesBefore: transaction.queries,
      };
      works.add(work, !(isAcquiredEarlier === true && transactions.isInherited(transaction)));
      added.set(transaction, work);
    }
    return added;
  }

  /**
   * Keeps the call's key locked until all these transactions have ended. Skips a transaction that already keeps the
   * same key.
   */
  #keep(claim: Claim, uses: ReadonlyMap<Transaction, Work>): void {
    const { key } = claim;
    const keepers: Transaction[] = [];
    for (const [transaction, { standing }] of uses) {
      const kept = this.#locksOf(transaction).kept.get(key);
      if (kept?.claim.canLend !== true) keepers.push(transaction);
      else if (standing.lendingStart === undefined) kept.start = undefined;
    }
    if (keepers.length === 0) return;

    const lock = new LockHandle(claim.lock, { release: 'sent' }, claim.keep());
    const notify = (): void => notifyAll(keepers.map((each) => this.#locksOf(each).waiters.get(key)));
    const subscriptions = claim.runningLenders.map((lender) => lender.onReturn(notify));

    const release = (): void => {
      if (lock.isReleased) return;

      for (const unsubscribe of subscriptions) unsubscribe();
      claim.lock.unwatch(watcher);
      this.#count(key, -1);
      void lock.releaseAfterCall();
    };
    // If the lock is lost, release it right away. Its key may still exist in Redis, and the transaction's next call
    // would have to wait for that key to expire.
    const watcher = { onTrouble: () => !lock.hasKeys && release() };
    claim.lock.watch(watcher);
    this.#count(key, 1);

    let openCount = keepers.length;
    for (const transaction of keepers) {
      const { kept } = this.#locksOf(transaction);
      const start = uses.get(transaction)?.standing.lendingStart;
      kept.set(key, { claim, start });
      // The call that used the key may also have inherited another, later transaction. Once the later transaction ends,
      // `mayBorrow()` lets more calls use the key, so notify the waiting calls then.
      if (start?.transaction !== transaction) start?.transaction.onEnd(notify);

      transaction.onEnd(() => {
        openCount -= 1;
        if (openCount === 0) release();
      });
    }
    notify();
  }

  #count(key: string, change: 1 | -1): void {
    const count = (this.#keptCounts.get(key) ?? 0) + change;
    if (count === 0) this.#keptCounts.delete(key);
    else this.#keptCounts.set(key, count);
  }

  #locksOf(transaction: Transaction): LocksOfTransaction {
    const known = this.#locks.get(transaction);
    if (known !== undefined) return known;

    const kept = new Map<string, KeptKey>();
    const works = new WorkWatch(transaction, () => kept.values().map(({ claim }) => claim.lock));
    const locks: LocksOfTransaction = { kept, waiters: new Map(), works };
    this.#locks.set(transaction, locks);
    transaction.onEnd(() => {
      kept.clear();
      // A call can inherit several transactions from earlier code, and the newest open one counts as its own. Now that
      // this transaction has ended, a waiting call may belong to an earlier transaction, and be allowed to use the keys
      // kept there.
      notifyAll([...locks.waiters.values()]);
    });
    return locks;
  }
}

function notifyAll(waiters: readonly (ReadonlySet<() => void> | undefined)[]): void {
  for (const listener of waiters.flatMap((listeners) => [...(listeners ?? [])])) listener();
}
