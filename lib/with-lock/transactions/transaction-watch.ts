import type { ModulesContainer } from '@nestjs/core';
import type { LockHandle } from '../../engine/lock/lock-handle.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import type { Lock } from '../../interfaces/lock.interface.js';
import { transactionReadersOf, type Transaction, type TransactionReader } from '../../nest/transactions.js';
import type { TransactionChecker } from '../../service/service-internals.js';
import { decoratorOf, type LockedMethod } from '../locked-method.js';
import { OuterLocks } from './outer-locks.js';

/** The watch of each app, by its modules and by the `engineId` of each of its lock services. */
const watches = new WeakMap<object, TransactionWatch>();

interface Acquisition {
  /** The transactions that were open when the lock was acquired. */
  readonly transactions: readonly Transaction[];
  readonly method: LockedMethod | undefined;
}

/**
 * Warns if a lock is released while the transaction around its work is still open. The next holder would not see what
 * that work has written. It makes no difference whether a caller, an interceptor or a decorator has opened the
 * transaction.
 *
 * The transactions are read where the work begins, and are judged at the release. One watch serves all lock services of
 * an app. It warns once for each locked method, and once for the other calls of each service.
 */
export class TransactionWatch implements TransactionChecker {
  #readers: readonly TransactionReader[] | undefined;
  readonly #outerLocks = new OuterLocks();
  readonly #acquisitions = new WeakMap<LockHandle, Acquisition>();
  /** The `engineId` of each service, and the `site` of each method, that has had its warning. */
  readonly #warned = new WeakSet<object>();

  private constructor(private readonly modules: ModulesContainer) {}

  /** Returns the watch of the app, which from now on serves the locks of this engine too. */
  static attach(modules: ModulesContainer, engineId: object): TransactionWatch {
    const watch = watches.get(modules) ?? new TransactionWatch(modules);
    watches.set(modules, watch).set(engineId, watch);
    return watch;
  }

  /** Returns `undefined` if the app has no library for transactions, or the lock comes from a mock. */
  static of(lock: Lock): TransactionWatch | undefined {
    const watch = watches.get((lock as LockHandle).engineId);
    return watch?.isNeeded === true ? watch : undefined;
  }

  findLibraries(): void {
    this.#readers = transactionReadersOf(this.modules);
  }

  /** A test may take locks without starting its app, so the first lock looks for the libraries too. */
  get isNeeded(): boolean {
    this.#readers ??= transactionReadersOf(this.modules);
    return this.#readers.length > 0;
  }

  /** For a request, which may get its lock before a transaction begins, and reach its method after that. */
  onAcquired(lock: Lock, method: LockedMethod): void {
    this.#acquisitions.set(lock as LockHandle, { transactions: this.#openTransactions(), method });
  }

  /** Call this in the async context in which the work under the lock begins. */
  onWork(given: Lock, method?: LockedMethod): void {
    const lock = given as LockHandle;
    const transactions = this.#openTransactions();
    if (!this.#acquisitions.has(lock)) this.#acquisitions.set(lock, { transactions, method });

    const subject = method?.site ?? lock.engineId;
    if (transactions.length === 0 || this.#warned.has(subject)) return;

    const outerLocks = this.#outerLocks.capture();
    const isTooEarly = (): boolean =>
      transactions.some(isOpen) && !outerLocks().some((outer) => this.#standsInFor(outer, lock));

    lock.onRelease = () => {
      if (this.#warned.has(subject) || !isTooEarly()) return;

      this.#warned.add(subject);
      if (method === undefined) lockLog.transactionAroundLock(lock.key);
      else lockLog.transactionAroundMethod(method.target, decoratorOf(method));
    };
  }

  onManualLock(lock: LockHandle): void {
    this.onWork(lock);
    const check = lock.onRelease;
    const forget = this.#outerLocks.addManual(lock);

    lock.onRelease = () => {
      forget();
      check?.();
    };
  }

  /**
   * Whether `outer`, which is still held, makes up for the release of `lock`. It does if it has the same keys, or was
   * acquired before the open transactions began.
   */
  #standsInFor(outer: LockHandle, lock: LockHandle): boolean {
    if (outer === lock) return false;
    if (outer.engineId === lock.engineId && lock.keys.every((key) => outer.keys.includes(key))) return true;

    const { transactions = [], method } = this.#acquisitions.get(outer) ?? {};
    const own = this.#acquisitions.get(lock)?.method;
    // Another decorator of the same method is not a caller. Its key does not replace that of `lock`.
    const isSibling = method !== own && method?.site === own?.site;
    return !isSibling && !transactions.some(isOpen);
  }

  #openTransactions(): Transaction[] {
    return (this.#readers ?? []).flatMap((read) => read() ?? []);
  }
}

function isOpen(transaction: Transaction): boolean {
  return transaction.isOpen();
}
