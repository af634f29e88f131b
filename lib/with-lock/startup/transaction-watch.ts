import type { LockHandle } from '../../engine/lock/lock-handle.js';
import { currentScope, overlapInScope, runInScope, type Scope } from '../../engine/scope/async-scope.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import type { Lock } from '../../interfaces/lock.interface.js';
import { AppLifecycle } from '../../nest/app-lifecycle.js';
import { originalOf } from '../../nest/replacement.js';
import { mayHaveTransactions, transactionReadersOf, type TransactionReader } from '../../nest/transactions.js';
import type { CallWatch } from '../locked-method.js';
import { locksReleasedInsideDecorators, reportCallsToWatch } from './decorated-methods.js';

/** The apps of a process share their classes, so a watch may get a call from any of them. */
const readersByApp = new WeakMap<AppLifecycle, readonly TransactionReader[]>();

/** Each lock has its own watch, but a method with several locks gets only one warning. */
const warnedMethods = new WeakSet<object>();

/** Starts to watch the methods that may have `@Transactional()` above `@WithLock()`. All others stay as they are. */
export function watchTransactions(app: AppLifecycle): void {
  const readers = transactionReadersOf(app.modules);
  // After a wrong guess, the methods have their wrappers already, and those need the metadata that was added since.
  if (readers.length === 0 && !mayHaveTransactions(app.modules)) return;
  readersByApp.set(app, readers);

  for (const decorated of locksReleasedInsideDecorators(app.modules)) {
    const { method, called } = decorated;
    method.state.transactionWatch ??= new TransactionWatch(method.target, originalOf(called));
    reportCallsToWatch(decorated);
  }
}

/**
 * Warns if a decorator above `@WithLock()` opens a transaction, which it can only commit after the release.
 *
 * `@Transactional()` leaves no metadata, so only a call can show that: a transaction is open when the call reaches the
 * lock, and was not when the call began. The first call that gives a clear answer ends the watch.
 */
class TransactionWatch implements CallWatch {
  readonly #transactionsOfCallers = new WeakSet<object>();
  #isOver = false;

  constructor(
    private readonly target: string,
    private readonly outermost: object,
  ) {}

  onCall(): void {
    if (this.#isOver) return;
    for (const transaction of openTransactions()) this.#transactionsOfCallers.add(transaction);
  }

  onLock(): ((lock: Lock) => void) | undefined {
    if (this.#isOver) return undefined;

    const open = openTransactions();
    this.#isOver = open.length === 0;
    // In a transaction of its caller, `@Transactional()` joins that one, and looks like any other decorator.
    if (open.every((transaction) => this.#transactionsOfCallers.has(transaction))) return undefined;

    // A shared lock stays held after the method has returned. A later call may still acquire its own.
    const scopeOfCaller = currentScope();
    return (lock) => {
      if (!isSharedWith(scopeOfCaller, lock as LockHandle)) this.#warn();
    };
  }

  #warn(): void {
    this.#isOver = true;
    if (warnedMethods.has(this.outermost)) return;

    warnedMethods.add(this.outermost);
    lockLog.transactionAboveLock(this.target);
  }
}

/** Whether the scope has another handle on the same lock, as after `reentry: 'share'`. Such handles have one signal. */
function isSharedWith(scope: Scope | undefined, lock: LockHandle): boolean {
  const outer = runInScope(scope, () => overlapInScope(lock.engineId, lock.keys));
  return outer !== lock && outer?.signal === lock.signal;
}

function openTransactions(): object[] {
  const readers = AppLifecycle.all().flatMap((app) => readersByApp.get(app) ?? []);
  return readers.flatMap((read) => read() ?? []);
}
