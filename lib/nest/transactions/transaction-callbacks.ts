/*
 * Marks the async context of a transaction's callback. A library's own context is not enough: TypeORM has none, and the
 * others forget the outer transaction while REQUIRES_NEW suspends it.
 */
import { runWithMarker, type Scope, type ScopeMarker } from '../../engine/scope/async-scope.js';
import type { ApplyTrap, Method } from '../reflection/replacement.js';
import { tryRead } from './inspection.js';
import { onSettled } from './method-hooks.js';
import { TrackedTransaction } from './tracked-transaction.js';

export class TransactionMarker implements ScopeMarker {
  readonly lock = undefined;
  scope: Scope | undefined;

  constructor(readonly transactions: readonly TrackedTransaction[]) {}

  get isOver(): boolean {
    return !this.transactions.some(({ isOpen }) => isOpen);
  }
}

/** Describes a library's method that runs a callback in a transaction. Each member may throw. */
export interface CallbackMethod {
  /**
   * Returns the library's object for the transaction that the running code is in.
   *
   * @param self - the object whose method was called.
   * @param given - the callback's first argument, or `undefined` outside the callback.
   */
  handleOf(self: unknown, given: unknown): unknown;
  /** Returns `undefined` if the handle does not show its end, as with Prisma. The call then stands for the transaction. */
  transactionOf(handle: unknown): TrackedTransaction | undefined;
  /** The level that the call asks for. Only needed if no other hook sees the transaction begin. */
  isolationLevelOf?(self: unknown, args: readonly unknown[]): unknown;
}

/** Creates the hook for such a method. */
export function markingCallbacks(library: CallbackMethod): ApplyTrap {
  return (method, self, args) => {
    const outerHandle = tryRead(() => library.handleOf(self, undefined));
    const outer = tryRead(() => library.transactionOf(outerHandle));
    const call = new TrackedTransaction({ isCounted: false });
    let hasJoined = false as boolean;

    const runMarked = (callback: Method, selfOfCallback: unknown, given: unknown[]): unknown => {
      const handle = tryRead(() => library.handleOf(self, given[0]));
      hasJoined = handle === undefined || handle === outerHandle;

      const inner = hasJoined ? undefined : (tryRead(() => library.transactionOf(handle)) ?? call);
      if (inner !== outer && library.isolationLevelOf !== undefined) {
        inner?.noteStart(tryRead(() => library.isolationLevelOf?.(self, args)));
      }

      const marker = new TransactionMarker([inner, outer].filter((each) => each !== undefined));
      const run = (): unknown => Reflect.apply(callback, selfOfCallback, given);
      return marker.isOver ? run() : runWithMarker(marker, run);
    };
    // A Proxy keeps the callback's name, which libraries use in their errors.
    const marked = args.map((arg) =>
      typeof arg === 'function' ? new Proxy(arg as Method, { apply: runMarked }) : arg,
    );

    try {
      const result: unknown = Reflect.apply(method, self, marked);
      // A call that joins a transaction may return the promise from the app's callback. The app may have handled its
      // rejection already, and a derived promise would reject unhandled.
      return hasJoined ? result : onSettled(result, () => call.end());
    } catch (error) {
      call.end();
      throw error;
    }
  };
}
