import { RedisLockOptionsError } from '../../../../lib/api/errors/redis-lock-options.error.js';
import type { HeldLock } from '../../../../lib/locks/engine/holder/held-lock.js';
import type { LockHandle } from '../../../../lib/locks/engine/holder/lock-handle.js';
import { EXCLUSIVE } from '../../../../lib/locks/engine/store/permits.js';
import type { SimulatedTransaction } from '../callers/simulated-transaction.js';
import type { BaseWatcher } from './base-watcher.js';
import type { NestedCall } from './nested-call.js';

/** How a lock came from the store. Calls that borrow the lock do not change this. */
interface Acquisition {
  readonly call: NestedCall;
  /** Whether the call's transaction already had its snapshot. */
  readonly isAfterSnapshot: boolean;
  /** Whether the first query of the call's transaction ran under this lock. */
  isFirst: boolean;
}

/**
 * Checks which queries the engine refuses. If a lock was acquired before the snapshot, but other code has run the first
 * query, either outcome is safe.
 */
export class SnapshotWatch {
  readonly #acquisitions = new WeakMap<HeldLock, Acquisition>();

  constructor(private readonly watcher: BaseWatcher) {}

  onGranted(call: NestedCall, { claims }: LockHandle): void {
    const isAfterSnapshot = call.transaction?.hasSnapshot === true;
    for (const { lock } of claims) {
      if (!this.#acquisitions.has(lock)) this.#acquisitions.set(lock, { call, isAfterSnapshot, isFirst: false });
    }
  }

  /** Runs a query under `call` and its outer calls. Returns false if the query is refused. */
  tryQuery(transaction: SimulatedTransaction, call: NestedCall | undefined): boolean {
    const holders = (call === undefined ? [] : [call, ...call.ancestors]).filter(({ lock }) => lock?.hasKeys === true);
    const acquisitions = this.#acquiredIn(transaction, holders);
    const { hasSnapshot, queries } = transaction;

    try {
      transaction.query();
    } catch (error) {
      const mayBeLate = hasSnapshot && acquisitions.some(({ isFirst }) => !isFirst);
      if (!(error instanceof RedisLockOptionsError))
        this.watcher.report('no crash', `a query in ${transaction.name} throws ${String(error)}`);
      else if (!mayBeLate)
        this.watcher.report('fresh', `a query in ${transaction.name} under ${call} is refused, but no lock is late`);
      return false;
    }

    if (queries === 0) for (const acquisition of acquisitions) acquisition.isFirst = true;

    const writers = holders.filter(({ terms }) => terms.permits === EXCLUSIVE);
    const late = this.#acquiredIn(transaction, writers).find(({ isAfterSnapshot }) => isAfterSnapshot);
    if (late !== undefined)
      this.watcher.report('fresh', `${call} runs a query, although the lock of ${late.call} came after the snapshot`);
    return true;
  }

  /** The holders' exclusive locks that calls in the transaction have acquired. Any other is older than the transaction. */
  #acquiredIn(transaction: SimulatedTransaction, holders: readonly NestedCall[]): Acquisition[] {
    return holders
      .flatMap(({ lock }) => lock?.claims ?? [])
      .flatMap(({ lock }) => this.#acquisitions.get(lock) ?? [])
      .filter(({ call }) => call.transaction === transaction && call.terms.permits === EXCLUSIVE);
  }
}
