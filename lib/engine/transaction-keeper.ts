import type { AcquireOptions } from './acquire-options.interface.js';
import type { LockLog } from './context/lock-log.interface.js';
import type { Transaction } from './context/transaction.interface.js';
import type { Claim } from './lock/claim.js';
import { LockHandle } from './lock/lock-handle.js';
import { Turns, type WaitLimit } from './lock/turns.js';
import { EXCLUSIVE } from './store/permits.js';
import { listenForAbort, stopListening } from './util/abort-listeners.js';

interface LocksOfTransaction {
  /** A call in several transactions takes its turns in this order, so two such calls cannot deadlock. */
  readonly serial: number;
  readonly turns: Turns;
  /** For each key, the claim that its call has released, and that now waits for the end of the transaction. */
  readonly kept: Map<string, Claim>;
}

/** The keys of a call that one of its transactions may have to keep. */
interface Stake {
  readonly transaction: Transaction;
  readonly locks: LocksOfTransaction;
  readonly keys: readonly string[];
  /** The keys at which the call has the transaction's turn. */
  turnKeys: readonly string[];
}

/**
 * Keeps a lock until the database transactions that its work has used have ended, as the database keeps its row locks.
 * Otherwise the next holder would read old data. The caller's own release returns at once.
 *
 * A call in the same transaction must not wait for that end. So such calls take turns here instead of queueing for the
 * key, and borrow what their transaction keeps.
 */
export class TransactionKeeper {
  readonly #locks = new WeakMap<Transaction, LocksOfTransaction>();
  readonly #kept = new Set<Claim>();
  /** The methods for which the snapshot warning was logged. `undefined` stands for all calls of the service. */
  readonly #warned = new Set<string | undefined>();
  #lastSerial = 0;

  constructor(private readonly log: LockLog) {}

  get keepsAny(): boolean {
    return this.#kept.size > 0;
  }

  /** Whether any transaction of this process keeps the key. Only for error messages, because it is a linear search. */
  keeps(key: string): boolean {
    for (const { keys } of this.#kept) if (keys.includes(key)) return true;
    return false;
  }

  isKeptBy(transaction: Transaction, key: string): boolean {
    return this.#locksOf(transaction).kept.get(key)?.canLend === true;
  }

  *keysKeptBy(transactions: readonly Transaction[]): Iterable<string> {
    for (const transaction of transactions) yield* this.#locksOf(transaction).kept.keys();
  }

  /**
   * The claims on `key` that a call in these transactions may borrow from. While an outer call still runs under a kept
   * lock, only its own inner calls may.
   */
  lendersOf(key: string, transactions: readonly Transaction[], outer: readonly Claim[]): Claim[] {
    const isFree = (kept: Claim): boolean =>
      kept.findNearest((claim) => !claim.isCallOver && !outer.includes(claim)) === undefined;

    return transactions
      .flatMap((transaction) => this.#locksOf(transaction).kept.get(key) ?? [])
      .filter((kept) => kept.canLend && isFree(kept));
  }

  /**
   * Returns `undefined` if the transactions have nothing to keep for a call. An outer call in the same transaction has
   * taken the turn at its keys, and keeps them itself.
   */
  callOf(
    allKeys: readonly string[],
    transactions: readonly Transaction[],
    outer: readonly Claim[],
  ): CallInTransactions | undefined {
    const stakes = transactions.flatMap((transaction): Stake[] => {
      const followers = outer.flatMap((claim) => claim.followersOf(transaction));
      const keys = allKeys.filter((key) => !followers.some((claim) => claim.keys.includes(key)));
      return keys.length === 0 ? [] : [{ transaction, locks: this.#locksOf(transaction), keys, turnKeys: [] }];
    });
    return stakes.length === 0 ? undefined : new CallInTransactions(this, stakes);
  }

  /** Holds the claim until each of these transactions has ended, unless it keeps the claim's keys already. */
  keep(claim: Claim, transactions: readonly Transaction[]): void {
    const keepers = transactions.filter((each) => !claim.keys.every((key) => this.isKeptBy(each, key)));
    if (keepers.length === 0) return;

    const lock = new LockHandle(claim.lock, { release: 'sent' }, claim.retain());
    this.#kept.add(claim);

    let openCount = keepers.length;
    for (const transaction of keepers) {
      const { kept } = this.#locksOf(transaction);
      for (const key of claim.keys) kept.set(key, claim);

      transaction.onEnd(() => {
        kept.clear();
        openCount -= 1;
        if (openCount > 0) return;

        this.#kept.delete(claim);
        void lock.releaseAfterCall();
      });
    }
  }

  warnOfSnapshot(key: string, target: string | undefined): void {
    if (this.#warned.has(target)) return;

    this.#warned.add(target);
    this.log.inSnapshot(key, target);
  }

  #locksOf(transaction: Transaction): LocksOfTransaction {
    let locks = this.#locks.get(transaction);
    if (locks === undefined) {
      locks = { serial: ++this.#lastSerial, turns: new Turns(), kept: new Map() };
      this.#locks.set(transaction, locks);
    }
    return locks;
  }
}

/** One call's turns in its transactions, from its wait until its claims have ended or are kept. */
class CallInTransactions {
  constructor(
    private readonly keeper: TransactionKeeper,
    private readonly stakes: Stake[],
  ) {}

  /** Waits until no other call in these transactions has the keys, or is acquiring them. */
  async takeTurns(permits: number, limit: WaitLimit): Promise<void> {
    try {
      for (const stake of this.stakes.sort((one, other) => one.locks.serial - other.locks.serial)) {
        await stake.locks.turns.take(stake.keys, permits, limit);
        stake.turnKeys = stake.keys;
      }
    } catch (error) {
      this.endTurns();
      throw error;
    }
  }

  /** Ends the turns at the keys of one claim. Default: at all keys. */
  endTurns(claim?: Claim): void {
    for (const stake of this.stakes) {
      const ended = stake.turnKeys.filter((key) => claim?.keys.includes(key) ?? true);
      stake.turnKeys = stake.turnKeys.filter((key) => !ended.includes(key));
      stake.locks.turns.end(ended);
    }
  }

  /**
   * Keeps each claim when it ends, for the transactions that have run a query until then.
   *
   * @param acquisition - is passed if the lock was only acquired now, so that others could write until now.
   */
  follow(claims: readonly Claim[], acquisition?: Pick<AcquireOptions, 'target'>): void {
    for (const claim of claims) {
      const stakes = this.stakes.filter(({ keys }) => claim.keys.some((key) => keys.includes(key)));
      const transactions = stakes.map(({ transaction }) => transaction);
      if (transactions.length > 0) this.#follow(claim, transactions, claim.lender ? undefined : acquisition);
    }
  }

  #follow(claim: Claim, transactions: readonly Transaction[], acquisition?: Pick<AcquireOptions, 'target'>): void {
    const { lock } = claim;
    const queriesBefore = transactions.map(({ queries }) => queries);
    const stale = acquisition === undefined ? [] : transactions.filter(({ hasSnapshot }) => hasSnapshot);

    // A holder that has lost its lock may never release it.
    const onLoss = { handleEvent: () => this.endTurns(claim) };
    listenForAbort(lock.signal, onLoss);

    claim.follow(transactions, () => {
      // An uncounted transaction has `NaN` queries, which always differs.
      const used = transactions.filter(({ isOpen, queries }, index) => isOpen && queries !== queriesBefore[index]);

      // Readers and the holders of permits run beside others anyway, so their locks protect no writes.
      if (claim.permits === EXCLUSIVE && lock.isHeld) {
        this.keeper.keep(claim, used);
        if (used.some((each) => stale.includes(each))) this.keeper.warnOfSnapshot(lock.key, acquisition?.target);
      }

      stopListening(lock.signal, onLoss);
      this.endTurns(claim);
    });
  }
}
