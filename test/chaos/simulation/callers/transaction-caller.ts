import { RedisLockError } from '../../../../lib/api/errors/redis-lock.error.js';
import type { Keys } from '../../../../lib/locks/engine/calls/acquire-options.interface.js';
import type { LockHandle } from '../../../../lib/locks/engine/holder/lock-handle.js';
import type { AcquireOptions } from '../../../../lib/locks/engine/lock-engine.js';
import { runHolding } from '../../../../lib/locks/engine/scope/async-scope.js';
import { DEFAULT_OPTIONS } from '../../../../lib/locks/options/lock-options.js';
import type { CommitWatch } from '../watchers/commit-watch.js';
import type { DeadlockWatch } from '../watchers/deadlock-watch.js';
import { BaseCaller, type BaseCallerInit } from './base-caller.js';
import { runAfterStart, runInside } from './simulated-finder.js';
import { SimulatedTransaction } from './simulated-transaction.js';

/** Transactions lock these keys in any order. */
const INNER_KEYS = ['e', 'f', 'g', 'h'];
/** A lock around a transaction has one of these keys. No transaction waits for them, so they are in no circle. */
const OUTER_KEYS = ['x', 'y'];
/** Only these callers use these keys. */
export const TRANSACTION_KEYS = [...INNER_KEYS, ...OUTER_KEYS];

/** Long enough for the transactions behind a slow holder to count as stalled. */
const SLOW_HOLD_MS = 2_500;
const EXPECTED_ERRORS = new Set(['LOCK_NOT_ACQUIRED', 'LOCK_BACKEND', 'LOCK_QUEUE_FULL', 'LOCK_CLOSED']);

/** The options of a job, a leader, `acquire()`, and a lock that protects none of the transaction's data. */
const EXEMPTIONS = [{ isName: true }, { isInternal: true }, { isManual: true }, { transaction: false }] as const;

export interface TransactionCallerInit extends BaseCallerInit {
  readonly deadlocks: DeadlockWatch;
  readonly commits: CommitWatch;
}

/**
 * A caller whose transactions lock keys in a random order, and so run into deadlocks. A transaction rolls back if one of
 * its calls is rejected. Otherwise it tries to commit, even after a lost lock.
 */
export class TransactionCaller extends BaseCaller<TransactionCallerInit> {
  #isClosed = false;

  protected async spendTime(): Promise<void> {
    const { process, until } = this.init;
    while (process.time.now() < until && !this.#isClosed) {
      await process.sleep(this.upTo(600));
      await (this.chance(0.25) ? this.#transactUnderLock() : this.#transact());
    }
  }

  async #transactUnderLock(): Promise<void> {
    const { engine, commits } = this.init;
    const exemption = this.chance(0.4) ? this.one(EXEMPTIONS) : undefined;
    const terms: AcquireOptions = { ...this.#terms(1), wait: 300, ...exemption };
    const lock = await this.#tryAcquire(async () => engine.acquire([this.one(OUTER_KEYS)], terms));
    if (lock === undefined) return;

    const transact = (): Promise<void> => this.#transact(exemption === undefined ? lock : undefined);
    await commits.whileHeld(this.process, lock, terms, () =>
      terms.isManual ? transact() : runHolding(lock, transact),
    );
    await lock.releaseAfterCall();
  }

  /** @param guardedBy - the lock around the transaction, unless it is exempt. */
  async #transact(guardedBy?: LockHandle): Promise<void> {
    const { process, deadlocks, commits, log } = this.init;
    const knownBy = this.one(['argument', 'callback', 'start'] as const);
    const traits = { knownBy, usesSnapshot: false, mayHaveUncountedWrites: false };
    const transaction = new SimulatedTransaction(`${process.name}-T${process.time.now().toFixed(1)}`, traits);
    log?.(transaction.name, `begins, known by ${knownBy}`);
    deadlocks.onBegin(transaction, process);

    const run = async (): Promise<void> => {
      let isGoingWell = true;
      for (let steps = this.one([1, 2, 2, 3]); steps > 0 && isGoingWell; steps -= 1)
        isGoingWell = await this.#tryStep(transaction, INNER_KEYS);

      log?.(transaction.name, isGoingWell ? 'tries to commit' : 'rolls back');
      if (guardedBy !== undefined) commits.onQueryUnder(transaction, guardedBy);
      if (isGoingWell) commits.commit(transaction);
      else transaction.end();
    };
    if (knownBy === 'argument') await run();
    else await (knownBy === 'callback' ? runInside : runAfterStart)(transaction, run);
  }

  /** Makes one call, or two at once. `choice` lacks the keys of the outer calls. */
  async #tryStep(transaction: SimulatedTransaction, choice: readonly string[]): Promise<boolean> {
    if (this.chance(0.85)) return this.#tryCall(transaction, choice, this.chance(0.3));

    const outcomes = await Promise.all([1, 2].map(async () => this.#tryCall(transaction, choice, false)));
    return outcomes.every(Boolean);
  }

  async #tryCall(transaction: SimulatedTransaction, choice: readonly string[], nests: boolean): Promise<boolean> {
    const { process, engine, deadlocks, commits } = this.init;
    const drawn = Array.from({ length: this.chance(0.2) ? 2 : 1 }, () => this.one(choice));
    const keys = [...new Set(drawn)].sort() as unknown as Keys;
    const isJob = this.chance(0.1);
    const transactions = transaction.isPassed ? [transaction] : undefined;
    const terms = { ...this.#terms(keys.length), isName: isJob, transactions };
    const lock = await this.#tryAcquire(() =>
      commits.whileWaiting(transaction, keys, terms, () =>
        deadlocks.acquire(transaction, keys, terms.wait, async () => engine.acquire(keys, terms)),
      ),
    );
    if (lock === undefined) return false;

    const work = async (): Promise<boolean> => {
      transaction.query();
      deadlocks.onQueryUnder(transaction, lock);
      if (!isJob) commits.onQueryUnder(transaction, lock);

      await process.sleep(this.upTo(this.chance(0.1) ? SLOW_HOLD_MS : 150));
      const others = choice.filter((key) => !keys.includes(key));
      return nests && others.length > 0 ? this.#tryStep(transaction, others) : true;
    };
    const isGoingWell = await commits.whileHeld(process, lock, terms, () => runHolding(lock, work));
    deadlocks.onProgress(transaction);
    await lock.releaseAfterCall();
    return isGoingWell;
  }

  async #tryAcquire(acquire: () => Promise<LockHandle>): Promise<LockHandle | undefined> {
    try {
      const lock = await acquire();
      this.init.watcher.granted += 1;
      return lock;
    } catch (error) {
      if (!(error instanceof RedisLockError && EXPECTED_ERRORS.has(error.code))) throw error;
      this.#isClosed ||= error.code === 'LOCK_CLOSED';
      return undefined;
    }
  }

  /**
   * Each call runs a query before it waits for more keys, so its transaction keeps them, and `Infinity` is safe. But a
   * call for several keys may hold some while it waits. No transaction keeps those, so only `wait` ends such a circle.
   */
  #terms(keyCount: number): AcquireOptions {
    const { ttls, isGentle } = this.init.weather;
    return {
      ...DEFAULT_OPTIONS,
      wait: this.chance(0.3) && keyCount === 1 ? Infinity : 1_200 + Math.floor(this.upTo(7_000)),
      ttl: this.one(ttls),
      release: this.one(['sent', 'confirmed'] as const),
      renew: isGentle || this.chance(0.9),
      maxHold: !isGentle && this.chance(0.1) ? 50 + Math.floor(this.upTo(2_000)) : undefined,
    };
  }
}
