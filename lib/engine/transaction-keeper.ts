import type { AcquireOptions } from './acquire-options.interface.js';
import type { LockLog } from './context/lock-log.interface.js';
import type { Transaction } from './context/transaction.interface.js';
import type { Claim } from './lock/claim.js';
import { LockHandle } from './lock/lock-handle.js';
import { Turns, type WaitLimit } from './lock/turns.js';
import { EXCLUSIVE } from './store/permits.js';
import { listenForAbort, stopListening } from './util/abort-listeners.js';

/** A lock that its call has released, and that waits for the end of the call's transactions. */
interface KeptLock {
  readonly lock: LockHandle;
  /** The claims of the outer calls that had lent their keys to that call. */
  readonly outer: readonly Claim[];
}

interface LocksOfTransaction {
  /** A call in several transactions takes its turns in this order, so two such calls cannot deadlock. */
  readonly serial: number;
  readonly turns: Turns;
  readonly kept: Map<string, KeptLock>;
}

/** A call that has got its lock while transactions were open. */
interface CallInTransactions extends Pick<KeptLock, 'outer'>, Pick<AcquireOptions, 'target'> {
  readonly transactions: readonly Transaction[];
  /** True if others could write while the transactions were open, because the lock was only acquired now. */
  readonly isNewLock: boolean;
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
    return this.#locksOf(transaction).kept.get(key)?.lock.isHeld === true;
  }

  *keysKeptBy(transactions: readonly Transaction[]): Iterable<string> {
    for (const transaction of transactions) yield* this.#locksOf(transaction).kept.keys();
  }

  /**
   * The claims on `key` that a call in these transactions may borrow from. While an outer call still runs under a kept
   * lock, only its own inner calls may.
   *
   * @param own - the claims in the caller's async context.
   */
  lendersOf(key: string, transactions: readonly Transaction[], own: readonly Claim[]): Claim[] {
    return transactions
      .flatMap((transaction) => this.#locksOf(transaction).kept.get(key) ?? [])
      .filter(({ outer }) => outer.every((claim) => claim.isCallOver || own.includes(claim)))
      .map(({ lock }) => lock.claim);
  }

  /** Waits until no other call in these transactions has or awaits the keys. Resolves with a function to end the turn. */
  async takeTurns(
    keysByTransaction: ReadonlyMap<Transaction, readonly string[]>,
    permits: number,
    limit: WaitLimit,
  ): Promise<() => void> {
    const wanted = [...keysByTransaction].map(([transaction, keys]) => ({ ...this.#locksOf(transaction), keys }));
    const taken: typeof wanted = [];
    const endTurns = (): void => {
      for (const { turns, keys } of taken.splice(0)) turns.end(keys);
    };

    try {
      for (const each of wanted.sort((one, other) => one.serial - other.serial)) {
        await each.turns.take(each.keys, permits, limit);
        taken.push(each);
      }
    } catch (error) {
      endTurns();
      throw error;
    }
    return endTurns;
  }

  /** Keeps the lock when its claim ends, for each of the call's transactions that has run a query until then. */
  follow({ claim, signal }: LockHandle, call: CallInTransactions, endTurns = (): void => undefined): void {
    const { transactions, isNewLock } = call;
    const queriesBefore = transactions.map(({ queries }) => queries);
    const stale = isNewLock ? transactions.filter(({ hasSnapshot }) => hasSnapshot) : [];
    claim.transactions.push(...transactions);

    // A holder that has lost its lock may never release it.
    const onLoss = { handleEvent: endTurns };
    listenForAbort(signal, onLoss);

    claim.beforeEnd(() => {
      // Readers and the holders of permits run beside others anyway, so their locks protect no writes.
      const isKeepable = claim.permits === EXCLUSIVE && claim.lock.isHeld;
      // An uncounted transaction has `NaN` queries, which always differs.
      const used = transactions.filter(({ isOpen, queries }, index) => isOpen && queries !== queriesBefore[index]);
      if (isKeepable) this.#keep(claim, used, call.outer);
      if (isKeepable && used.some((each) => stale.includes(each))) this.#warnOfSnapshot(call.target, claim);

      stopListening(signal, onLoss);
      endTurns();
    });
  }

  #keep(claim: Claim, used: readonly Transaction[], outer: readonly Claim[]): void {
    const keepers = used.filter((transaction) => !claim.keys.every((key) => this.isKeptBy(transaction, key)));
    if (keepers.length === 0) return;

    const lock = new LockHandle(claim.lock, { release: 'sent' }, claim.retain());
    this.#kept.add(claim);

    let openCount = keepers.length;
    for (const transaction of keepers) {
      const { kept } = this.#locksOf(transaction);
      for (const key of claim.keys) kept.set(key, { lock, outer });

      transaction.onEnd(() => {
        kept.clear();
        openCount -= 1;
        if (openCount > 0) return;

        this.#kept.delete(claim);
        void lock.releaseAfterCall();
      });
    }
  }

  #warnOfSnapshot(target: string | undefined, { lock }: Claim): void {
    if (this.#warned.has(target)) return;

    this.#warned.add(target);
    this.log.inSnapshot(lock.key, target);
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
