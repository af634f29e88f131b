import type { LockLog } from './context/lock-log.interface.js';
import type { Transaction } from './context/transaction.interface.js';
import type { Claim } from './lock/claim.js';
import { LockHandle } from './lock/lock-handle.js';
import { EXCLUSIVE } from './store/permits.js';
import { listenForAbort, stopListening } from './util/abort-listeners.js';

interface LocksOfTransaction {
  /** For each key, the claim that its call has released, and that now waits for the end of the transaction. */
  readonly kept: Map<string, Claim>;
  /** For each key, the calls in the transaction that are waiting for it. */
  readonly waiters: Map<string, Set<() => void>>;
}

/**
 * Keeps a lock until the database transactions that its work has used have ended, as the database keeps its row locks.
 * Otherwise the next holder would read old data. The caller's own release returns at once.
 *
 * A call in the same transaction must not wait for that end. So it borrows what its transaction keeps, and a call that
 * is already waiting is notified.
 */
export class TransactionKeeper {
  readonly #locks = new WeakMap<Transaction, LocksOfTransaction>();
  /** For each key, how many claims on it are kept. */
  readonly #keptCounts = new Map<string, number>();
  /** The methods for which the snapshot warning was logged. `undefined` stands for all calls of the service. */
  readonly #warned = new Set<string | undefined>();

  constructor(private readonly log: LockLog) {}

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

  /**
   * The claims on `key` that a call in these transactions may borrow from. While an outer call still runs under a kept
   * lock, only its own inner calls may.
   */
  lendersOf(key: string, transactions: readonly Transaction[], outer: readonly Claim[]): Claim[] {
    const isFree = ({ runningLenders: [running] }: Claim): boolean =>
      running === undefined || outer.some((claim) => claim.findNearest((each) => each === running));

    return transactions
      .flatMap((transaction) => this.#locksOf(transaction).kept.get(key) ?? [])
      .filter((kept) => kept.canLend && isFree(kept));
  }

  /** Calls `listener` when one of the transactions begins to keep one of the keys. Returns a function to stop that. */
  watch(keys: readonly string[], transactions: readonly Transaction[], listener: () => void): () => void {
    const all = transactions.map((transaction) => this.#locksOf(transaction).waiters);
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
   * Keeps each claim when it ends, for the transactions that have run a query until then. A claim that is borrowed from
   * an outer call in the same transaction is left to that call.
   */
  follow(claims: readonly Claim[], open: readonly Transaction[], target: string | undefined): void {
    for (const claim of claims) {
      const transactions = open.filter((transaction) => !claim.isFollowedFor(transaction));
      if (transactions.length === 0) continue;

      const queriesBefore = transactions.map(({ queries }) => queries);
      // Under a borrowed claim, nobody else could write since the snapshot.
      const stale = claim.lender === undefined ? transactions.filter(({ hasSnapshot }) => hasSnapshot) : [];

      claim.follow(transactions, () => {
        // Readers and the holders of permits run beside others anyway, so their locks protect no writes.
        if (claim.permits !== EXCLUSIVE || !claim.lock.isHeld) return;

        // An uncounted transaction has `NaN` queries, which always differs.
        const used = transactions.filter(({ isOpen, queries }, index) => isOpen && queries !== queriesBefore[index]);
        this.#keep(claim, used);
        if (used.some((each) => stale.includes(each))) this.#warnOfSnapshot(claim.lock.key, target);

        // `maxHold` and `renew: false` limit a call's work. The commit needs the lock however long it takes.
        const isOnlyKept = claim.runningLenders.length === 0;
        if (isOnlyKept && claim.findNearest(({ wasKept }) => wasKept)) claim.lock.removeLimits();
      });
    }
  }

  /** Holds the claim until each of these transactions has ended, unless it keeps the claim's keys already. */
  #keep(claim: Claim, transactions: readonly Transaction[]): void {
    const keepers = transactions.filter((transaction) => {
      const { kept } = this.#locksOf(transaction);
      return !claim.keys.every((key) => kept.get(key)?.canLend);
    });
    if (keepers.length === 0) return;

    const lock = new LockHandle(claim.lock, { release: 'sent' }, claim.keep());
    const { runningLenders } = claim;
    const notify = (): void => {
      const waiters = keepers.flatMap((each) => claim.keys.map((key) => this.#locksOf(each).waiters.get(key)));
      for (const listener of waiters.flatMap((listeners) => [...(listeners ?? [])])) listener();
    };
    for (const { callEndListeners } of runningLenders) callEndListeners.add(notify);

    const release = (): void => {
      if (lock.isReleased) return;

      for (const { callEndListeners } of runningLenders) callEndListeners.delete(notify);
      stopListening(lock.signal, onAbort);
      this.#count(claim, -1);
      void lock.releaseAfterCall();
    };
    // If one of several keys is lost, the transaction's next call would otherwise wait for the others to expire.
    const onAbort = { handleEvent: () => !lock.hasKeys && release() };
    listenForAbort(lock.signal, onAbort);
    this.#count(claim, 1);

    let openCount = keepers.length;
    for (const transaction of keepers) {
      const { kept } = this.#locksOf(transaction);
      for (const key of claim.keys) kept.set(key, claim);

      transaction.onEnd(() => {
        kept.clear();
        openCount -= 1;
        if (openCount === 0) release();
      });
    }
    notify();
  }

  #count({ keys }: Claim, change: 1 | -1): void {
    for (const key of keys) {
      const count = (this.#keptCounts.get(key) ?? 0) + change;
      if (count === 0) this.#keptCounts.delete(key);
      else this.#keptCounts.set(key, count);
    }
  }

  #warnOfSnapshot(key: string, target: string | undefined): void {
    if (this.#warned.has(target)) return;

    this.#warned.add(target);
    this.log.inSnapshot(key, target);
  }

  #locksOf(transaction: Transaction): LocksOfTransaction {
    let locks = this.#locks.get(transaction);
    if (locks === undefined) {
      locks = { kept: new Map(), waiters: new Map() };
      this.#locks.set(transaction, locks);
    }
    return locks;
  }
}
