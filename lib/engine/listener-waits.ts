import { getHeapStatistics } from 'node:v8';
import { explainRefusal, LockNotAcquiredError } from '../errors/lock-not-acquired.error.js';
import { LockReentryError } from '../errors/lock-reentry.error.js';
import { DEFAULT_WAIT_MS } from '../redis-lock.constants.js';
import type { AcquireOptions, Keys } from './acquire-options.interface.js';
import type { LockHandle } from './lock/lock-handle.js';
import type { WaitingListener } from './queue/wait-request.js';
import { locksInScope } from './scope/async-scope.js';
import { currentRequest } from './scope/client-request.js';
import type { CallTransactions } from './transactions/call-transactions.js';
import type { TransactionKeeper } from './transactions/transaction-keeper.js';

/** A listener that waits for a key of its own takes about this much heap, besides its event. */
const BYTES_PER_LISTENER = 8_192;

/** How many listeners may wait without a time limit. They get up to a quarter of the heap. */
export const MAX_WAITING_LISTENERS = Math.min(
  100_000,
  Math.floor(getHeapStatistics().heap_size_limit / 4 / BYTES_PER_LISTENER),
);

/** How long a queue has to stand still before a listener that may be blocking the holder is refused. */
const DEADLOCK_MS = 60_000;

type Acquire = (keys: Keys, options: AcquireOptions) => Promise<LockHandle>;

/**
 * Sets the limits of listeners, which otherwise wait for as long as it takes. Each limit prevents something worse than
 * a lost event:
 *
 * - A listener waits for a key that its caller holds, or that its caller's transaction keeps. If the caller awaits the
 *   listener, neither can go on. Nothing shows whether it does, so the listener is refused after `DEFAULT_WAIT_MS`.
 * - Other locks and open transactions can close such a circle too, even across processes. Those waits are usually
 *   harmless, so they only end after `DEADLOCK_MS`.
 * - Beyond `MAX_WAITING_LISTENERS`, a listener gets the ordinary `wait`. So a stuck key cannot fill the memory, and
 *   listeners on other keys still run.
 *
 * A longer `wait` in the module's `defaults` extends the last two limits.
 */
export class ListenerWaits {
  #waiting = 0;

  constructor(
    private readonly engineId: object,
    private readonly keeper: TransactionKeeper,
    private readonly acquireInScope: Acquire,
  ) {}

  /** Call it in the listener's async context. */
  acquire(keys: Keys, given: AcquireOptions, transactions: CallTransactions): Promise<LockHandle> {
    const locks = [...locksInScope(), ...(currentRequest()?.heldLocks ?? [])];
    const waitsForCaller = given.reentry === 'fail' && given.asListener?.waitsForCaller === true;
    const holder = waitsForCaller
      ? locksInScope(this.engineId).find((lock) => keys.some((key) => lock.keys.includes(key)))
      : undefined;
    const minWait = given.asListener?.minWait ?? 0;

    const refusalAfter: WaitingListener['refusalAfter'] = (stalledMs, key) => {
      if (stalledMs < DEFAULT_WAIT_MS) return undefined;

      const caller = given.target;
      if (holder?.isHeld === true) return new LockReentryError(key, { holder: holder.target, caller });
      if (given.reentry === 'fail' && this.keeper.keptFor(key, transactions).length > 0) {
        return new LockReentryError(key, { holder: "its caller's transaction", caller });
      }
      if (stalledMs < Math.max(DEADLOCK_MS, minWait)) return undefined;

      const hasTransaction = this.keeper.keeps(key) || transactions.all.some(({ isOpen }) => isOpen);
      return hasTransaction || locks.some(({ isHeld }) => isHeld) ? deadlockError(key, stalledMs) : undefined;
    };

    const options: AcquireOptions = {
      ...given,
      asListener: undefined,
      reentry: holder === undefined ? given.reentry : 'wait',
      listener: { target: given.target, refusalAfter },
    };
    if (this.#waiting < MAX_WAITING_LISTENERS) return this.#wait(keys, options);
    return this.#waitBriefly(keys, { ...options, wait: Math.max(DEFAULT_WAIT_MS, minWait) });
  }

  #wait(keys: Keys, options: AcquireOptions): Promise<LockHandle> {
    const acquiring = this.acquireInScope(keys, options);
    const onSettled = (): void => {
      this.#waiting -= 1;
    };

    this.#waiting += 1;
    acquiring.then(onSettled, onSettled);
    return acquiring;
  }

  #waitBriefly(keys: Keys, options: AcquireOptions): Promise<LockHandle> {
    return this.acquireInScope(keys, options).catch((error: unknown) => {
      if (error instanceof LockNotAcquiredError) {
        explainRefusal(error, `${MAX_WAITING_LISTENERS} other events were already waiting in this process.`);
      }
      throw error;
    });
  }
}

function deadlockError(key: string, stalledMs: number): LockNotAcquiredError {
  const error = new LockNotAcquiredError({ key, waitedMs: Math.round(stalledMs), retryAfterMs: undefined });
  explainRefusal(error, 'This may be a deadlock: see docs/decorator-reference.md#listeners.');
  return error;
}
