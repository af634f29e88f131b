import { DEFAULT_WAIT_MS } from '../../../api/constants.js';
import { LockBackendError } from '../../../api/errors/lock-backend.error.js';
import { explainRefusal, LockNotAcquiredError, replaceMessage } from '../../../api/errors/lock-not-acquired.error.js';
import { LockQueueFullError } from '../../../api/errors/lock-queue-full.error.js';
import { LockReentryError } from '../../../api/errors/lock-reentry.error.js';
import type { LockHandle } from '../holder/lock-handle.js';
import type { WaitingListener } from '../queue/wait-request.js';
import { locksInScope } from '../scope/async-scope.js';
import { currentRequest } from '../scope/client-request.js';
import type { AcquireOptions, Keys, ListenerLimits } from './acquire-options.interface.js';
import { MemoryGauge } from './memory-gauge.js';
import type { CallTransactions } from './transactions/call-transactions.js';
import type { TransactionKeeper } from './transactions/transaction-keeper.js';

/** How many listeners may wait without a time limit. Each one costs CPU time, however large the heap is. */
export const MAX_WAITING_LISTENERS = 100_000;

/** All engines share one gauge, because they share the heap. */
const memory = new MemoryGauge();

const NO_MEMORY = 'This process has no memory left for waiting events: see docs/decorator-reference.md#listeners.';

/** How long a queue has to stand still before a listener that may be blocking the holder is refused. */
const DEADLOCK_MS = 60_000;

/** The terms on which one listener may request its lock. */
export interface Admission {
  readonly options: AcquireOptions;
  /** Wraps the promise for the listener's lock. The listener has to await the returned promise instead. */
  follow(acquiring: Promise<LockHandle>): Promise<LockHandle>;
}

/**
 * Sets the limits of listeners, which otherwise wait for as long as it takes. Each limit prevents something worse than
 * a lost event:
 *
 * - A listener waits for a key that its caller holds, or that its caller's transaction keeps. If the caller awaits the
 *   listener, neither can go on. Nothing shows whether it does, so the listener is refused after `DEFAULT_WAIT_MS`.
 * - Other locks and open transactions can cause such a deadlock too, even across processes. Those waits are usually
 *   harmless, so they only end after `DEADLOCK_MS`.
 * - Beyond `MAX_WAITING_LISTENERS`, a listener gets the ordinary `wait`.
 * - Each listener keeps its event in memory. While memory is scarce, a new one only tries once, whatever its `wait`.
 *   A Redis that hangs makes those tries pile up too, so there are none once memory is exhausted.
 *
 * A longer `wait` in the module's `defaults` extends the second and third limit. A listener with a time limit of its
 * own only has the last one.
 */
export class ListenerWaits {
  #waiting = 0;

  constructor(
    private readonly engineId: object,
    private readonly keeper: TransactionKeeper,
  ) {}

  /** Call it in the listener's async context. */
  admit(keys: Keys, given: AcquireOptions, transactions: CallTransactions): Admission {
    const state = memory.read();
    if (state === 'exhausted') throw noMemoryError(keys[0]);
    if (state !== 'ample' && given.wait !== 0) return { options: { ...given, wait: 0 }, follow: followSingleTry };
    if (given.asListener === undefined) return { options: given, follow: (acquiring) => memory.track(acquiring) };

    const options = this.#limit(keys, given, given.asListener, transactions);
    if (this.#waiting < MAX_WAITING_LISTENERS) return { options, follow: this.#count };

    const reason = `${MAX_WAITING_LISTENERS} other events were already waiting in this process.`;
    return {
      options: { ...options, wait: Math.max(DEFAULT_WAIT_MS, given.asListener.minWait ?? 0) },
      follow: (acquiring) => memory.track(explained(acquiring, reason)),
    };
  }

  /** Returns options that end the listener's wait if it looks like a deadlock. */
  #limit(keys: Keys, given: AcquireOptions, limits: ListenerLimits, transactions: CallTransactions): AcquireOptions {
    const locks = [...locksInScope(), ...(currentRequest()?.heldLocks ?? [])];
    const waitsForCaller = given.reentry === 'fail' && limits.waitsForCaller;
    const holder = waitsForCaller
      ? locksInScope(this.engineId).find((lock) => keys.some((key) => lock.keys.includes(key)))
      : undefined;
    const minWait = limits.minWait ?? 0;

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

    return {
      ...given,
      reentry: holder === undefined ? given.reentry : 'wait',
      listener: { target: given.target, refusalAfter },
    };
  }

  readonly #count = (acquiring: Promise<LockHandle>): Promise<LockHandle> => {
    const onSettled = (): void => {
      this.#waiting -= 1;
    };

    this.#waiting += 1;
    acquiring.then(onSettled, onSettled);
    return memory.track(acquiring);
  };
}

/**
 * Wraps the single try that a listener gets while memory is scarce. If the key is held, the listener gets an error
 * about memory. With a `LockNotAcquiredError`, `onBusy: 'skip'` would drop the event silently.
 */
function followSingleTry(acquiring: Promise<LockHandle>): Promise<LockHandle> {
  const trying = acquiring.catch((error: unknown) => {
    throw error instanceof LockNotAcquiredError ? noMemoryError(error.key as string) : error;
  });
  return memory.track(explained(trying, NO_MEMORY));
}

/** Adds the reason why the listener could not wait longer to its error. */
function explained(acquiring: Promise<LockHandle>, reason: string): Promise<LockHandle> {
  return acquiring.catch((error: unknown) => {
    if (error instanceof LockNotAcquiredError || error instanceof LockBackendError) explainRefusal(error, reason);
    throw error;
  });
}

function noMemoryError(key: string): LockQueueFullError {
  const error = new LockQueueFullError(key, 0);
  replaceMessage(error, `Lock "${key}" was not acquired. ${NO_MEMORY}`);
  return error;
}

function deadlockError(key: string, stalledMs: number): LockNotAcquiredError {
  const error = new LockNotAcquiredError({ key, waitedMs: Math.round(stalledMs), retryAfterMs: undefined });
  explainRefusal(error, 'This may be a deadlock: see docs/decorator-reference.md#listeners.');
  return error;
}
