/*
 * Records in the async context which transaction a callback runs in, as in `db.transaction(callback)`. The libraries'
 * own async contexts are not enough: most libraries have none, and the others forget the outer transaction while
 * REQUIRES_NEW suspends it.
 */
import { runWithMarker, type Scope, type ScopeMarker } from '../../locks/engine/scope/async-scope.js';
import type { ApplyTrap, Method } from '../framework/reflection/replacement.js';
import { isThenable, startIfLazy } from '../framework/reflection/thenable.js';
import { tryRead } from './inspection.js';
import { onSettled } from './method-hooks.js';
import { Opening } from './start-marks.js';
import { TrackedTransaction } from './tracked-transaction.js';

export class TransactionMarker implements ScopeMarker {
  readonly lock = undefined;
  scope: Scope | undefined;

  constructor(readonly transactions: readonly TrackedTransaction[]) {}

  get isOver(): boolean {
    return !this.transactions.some(({ isOpen }) => isOpen);
  }
}

/** One call of a method that runs a callback in a transaction. */
export interface CallbackCall {
  /** The object whose method was called. */
  readonly self: any;
  readonly args: readonly any[];
  /** The transaction that was already open when the method was called, from `CallbackMethod.outerOf()`. */
  readonly outer: TrackedTransaction | undefined;
  /** Is called when the app's callback has settled, before the library commits or rolls back. */
  onCallbackEnd?: () => void;
  /** Creates a transaction that ends when this call settles. For libraries whose handle does not reveal the end. */
  open(dialect?: unknown): TrackedTransaction;
  /**
   * Like `open()`, for a library whose queries cannot be counted. Any work may then have written to the transaction, so
   * every lock that is acquired in it stays held until it ends.
   */
  openUncounted(): TrackedTransaction;
}

/** Describes a library's method that runs a callback in a transaction. Each member may throw. */
export interface CallbackMethod {
  /** Returns the transaction that is already open when the method is called. The call may join or suspend it. */
  outerOf?(self: any): TrackedTransaction | undefined;
  /** Follows the transaction that the callback runs in. `given` is the callback's first argument. */
  follow(given: any, call: CallbackCall): TrackedTransaction | undefined;
}

/** Creates the hook for a library's method that runs a callback in a transaction. */
export function runsCallback(library: CallbackMethod): ApplyTrap {
  return (method, self, args) => {
    const opening = new Opening();
    const outer = tryRead(() => library.outerOf?.(self));
    let own: TrackedTransaction | undefined;
    let hasJoined = false as boolean;

    const call: CallbackCall = {
      self,
      args,
      outer,
      open: (dialect?: unknown) => (own = new TrackedTransaction(dialect)),
      openUncounted() {
        const transaction = this.open();
        transaction.uncountedWrites.set(transaction, () => true);
        return transaction;
      },
    };

    const runMarked = (callback: Method, selfOfCallback: unknown, given: unknown[]): unknown => {
      const inner = tryRead(() => library.follow(given[0], call));
      hasJoined = inner === undefined || inner === outer;
      opening.finish(hasJoined ? undefined : inner);

      const marker = new TransactionMarker([inner, outer].filter((each) => each !== undefined));
      const run = (): unknown => opening.runCallback(() => Reflect.apply(callback, selfOfCallback, given));
      const returned = marker.isOver ? run() : runWithMarker(marker, run);
      const result = inner === undefined || inner === outer ? returned : checkBeforeCommit(inner, returned);
      return call.onCallbackEnd === undefined ? result : onSettled(result, call.onCallbackEnd);
    };
    // Wrap the callback in a Proxy, which keeps its name. Libraries use that name in their errors.
    const marked = args.map((arg) =>
      typeof arg === 'function' ? new Proxy(arg as Method, { apply: runMarked }) : arg,
    );

    const onEnd = (): void => {
      opening.finish();
      own?.end();
    };

    try {
      const result = opening.run(() => Reflect.apply(method, self, marked));
      // If the call has joined an outer transaction, `result` may be the very promise that the app's callback returned,
      // and the app may already have handled its rejection. So return it as it is: a promise derived from it would
      // cause an unhandled rejection.
      return hasJoined ? result : onSettled(result, onEnd);
    } catch (error) {
      onEnd();
      throw error;
    }
  };
}

/** Makes the callback fail if a lock that guards the transaction was lost, so that the library rolls back. */
function checkBeforeCommit(transaction: TrackedTransaction, returned: unknown): unknown {
  const check = (value: unknown): unknown => {
    const refusal = transaction.refuseCommit();
    if (refusal !== undefined) throw refusal;
    return value;
  };
  return isThenable(returned) ? (startIfLazy(returned) as PromiseLike<unknown>).then(check) : check(returned);
}
