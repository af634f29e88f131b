import { steadyNow, type Timer } from '../../../../util/time/clock.js';
import type { EngineContext } from '../../context/engine-context.interface.js';
import type { Transaction } from '../../context/transaction.interface.js';
import type { CallTransactions } from './call-transactions.js';
import { judge, readReport, type Deadlock, type Report, type Stall } from './circles.js';
import type { TransactionKeeper } from './transaction-keeper.js';

/**
 * How long a transaction has to wait without progress before it counts as stalled. PostgreSQL's default is the same.
 */
const STALL_MS = 1_000;

/** How often reports are exchanged. Confirming a deadlock across processes takes about two such intervals. */
const POLL_MS = 100;

/**
 * The most wanted keys that a report lists for one transaction. A deadlock over a key beyond this limit is only found
 * once the transaction has got the earlier keys.
 */
const MAX_WANTED_KEYS = 1_000;

/** A call that waits for keys, and so holds up its transactions. */
export interface KeyWait {
  readonly transactions: CallTransactions;
  /** The call's keys, except those that it got from an outer call or a transaction and has not lost since. */
  readonly missingKeys: () => readonly string[];
  /** When its `wait` runs out, in ms since 1970. It has to be finite. */
  readonly timeoutAt: number;
  /**
   * Called if this call is a deadlock's victim, and must end its wait. `key` is a key in `circle` that the call waits
   * for.
   */
  onDeadlock(key: string, circle: ReadonlySet<string>): void;
}

/** The waits of one transaction since its latest progress, which is a query, or the start or end of a wait. */
interface Waiting {
  readonly waits: Set<KeyWait>;
  readonly queries: number;
  /** By `steadyNow()`. */
  readonly since: number;
  stallId?: string;
}

interface OwnStall {
  readonly stall: Stall;
  readonly transaction: Transaction;
  readonly waits: readonly KeyWait[];
}

/**
 * Ends a deadlock between transactions by refusing the calls of one of them. circles.ts has the rules.
 *
 * Only a transaction that keeps a key takes part, because no other holder is known to await its calls. While such a
 * transaction is stalled, its process exchanges reports with the other processes. Otherwise the process sends no
 * command. If an exchange fails, circles within the process are still found.
 */
export class DeadlockDetector {
  readonly #waiting = new Map<Transaction, Waiting>();
  #processId: string | undefined;
  #others: readonly Report[] = [];
  /** The last report that was sent. It is empty if the process had nothing to report. */
  #sent = '';
  #isExchanging = false;
  #timer: Timer;

  constructor(
    private readonly context: Pick<EngineContext, 'clock' | 'store' | 'values'>,
    private readonly keeper: TransactionKeeper,
  ) {}

  add(wait: KeyWait): void {
    for (const transaction of wait.transactions.all.filter((each) => wait.transactions.isOwn(each))) {
      const waits = this.#waiting.get(transaction)?.waits ?? new Set();
      this.#noteProgress(transaction, waits.add(wait));
    }
    this.#updateTimer();
  }

  /** May be called more than once. */
  remove(wait: KeyWait): void {
    for (const transaction of wait.transactions.all) {
      const waits = this.#waiting.get(transaction)?.waits;
      if (waits?.delete(wait) === true) this.#noteProgress(transaction, waits);
    }
    this.#updateTimer();
  }

  #noteProgress(transaction: Transaction, waits: Set<KeyWait>): void {
    if (waits.size === 0) this.#waiting.delete(transaction);
    else this.#waiting.set(transaction, { waits, queries: transaction.queries, since: steadyNow(this.context.clock) });
  }

  #updateTimer(): void {
    const { clock } = this.context;
    if (this.#waiting.size > 0 || this.#sent !== '') {
      this.#timer ??= clock.setTimer(POLL_MS, this.#onTimer, 'background', 'steady');
    } else {
      clock.clearTimer(this.#timer);
      this.#timer = undefined;
    }
  }

  readonly #onTimer = (): void => {
    this.#timer = undefined;
    this.#decide('poll');
  };

  #decide(reason: 'poll' | 'reply'): void {
    // 1. Judge what is known now.
    const own = this.#findStalls();
    const stalls = [...own.values()].map(({ stall }) => stall);
    const { report, deadlocks } = judge(stalls, this.#others);

    // 2. Refuse this process's victims. Circles that share a stall may need more than one victim, so begin again.
    const ownDeadlocks = deadlocks.filter(({ victimId }) => own.has(victimId));
    if (ownDeadlocks.length > 0) {
      for (const deadlock of ownDeadlocks) this.#break(deadlock, own);
      this.#decide(reason);
      return;
    }

    // 3. Send a changed report at once. On each poll, also send an unchanged one, because the reply contains the other
    //    processes' reports.
    const text = own.size === 0 ? '' : JSON.stringify(report);
    const isDue = text !== this.#sent || (reason === 'poll' && text !== '');
    if (isDue && !this.#isExchanging) void this.#exchange(text);
    this.#updateTimer();
  }

  /** Returns the stalls by their IDs. */
  #findStalls(): Map<string, OwnStall> {
    const { clock, values } = this.context;
    const now = steadyNow(clock);
    const stalls = new Map<string, OwnStall>();

    for (const [transaction, waiting] of this.#waiting) {
      const hasQueried = transaction.queries !== waiting.queries;
      if (hasQueried) this.#noteProgress(transaction, waiting.waits);
      if (hasQueried || now - waiting.since < STALL_MS) continue;

      const waits = [...waiting.waits].filter(({ transactions }) => this.keeper.isHeldUpBy(transaction, transactions));
      if (waits.length === 0) continue;

      waiting.stallId ??= values.next();
      stalls.set(waiting.stallId, { stall: this.#describe(waiting.stallId, transaction, waits), transaction, waits });
    }
    return stalls;
  }

  #describe(id: string, transaction: Transaction, waits: readonly KeyWait[]): Stall {
    const keysByTransaction = new Map<Transaction, ReadonlySet<string>>();
    const keysOf = (each: Transaction): ReadonlySet<string> =>
      keysByTransaction.getOrInsertComputed(each, () => this.keeper.keysBoundTo(each));

    // Leave out the keys that the call's own transactions keep. The call can use those without waiting for a commit.
    const wants = waits
      .values()
      .flatMap(({ missingKeys, transactions }) =>
        missingKeys().filter((key) => !transactions.all.some((each) => keysOf(each).has(key))),
      )
      .take(MAX_WANTED_KEYS);
    const timeoutAt = waits.reduce((first, wait) => Math.min(first, wait.timeoutAt), Infinity);
    return { id, timeoutAt, keeps: [...keysOf(transaction)], wants: [...new Set(wants)] };
  }

  #break({ victimId, stallIds, keys }: Deadlock, own: ReadonlyMap<string, OwnStall>): void {
    // One call can hold up several transactions, so an earlier refusal may have broken this circle too.
    const hasEnded = ({ stall, transaction }: OwnStall): boolean =>
      this.#waiting.get(transaction)?.stallId !== stall.id;
    if (stallIds.flatMap((id) => own.get(id) ?? []).some(hasEnded)) return;

    for (const wait of (own.get(victimId) as OwnStall).waits) this.#refuse(wait, keys);
  }

  #refuse(wait: KeyWait, circle: ReadonlySet<string>): void {
    const key = wait.missingKeys().find((each) => circle.has(each));
    if (key === undefined) return;

    this.remove(wait);
    wait.onDeadlock(key, circle);
  }

  async #exchange(text: string): Promise<void> {
    const { store, values } = this.context;
    this.#processId ??= values.next();
    this.#sent = text;
    this.#isExchanging = true;

    const others = await store.exchangeReports(this.#processId, text).catch(() => new Map<string, string>());
    this.#others = text === '' ? [] : [...others.values()].flatMap((each) => readReport(each) ?? []);
    this.#isExchanging = false;
    this.#decide('reply');
  }
}
