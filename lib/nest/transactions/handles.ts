/* Follows a transaction through its handle: the library's object that runs its queries, and often ends it too. */
import { Socket } from 'node:net';
import { types } from 'node:util';
import type { ApplyTrap } from '../framework/reflection/replacement.js';
import { hiddenField } from './hidden-field.js';
import { fieldOf } from './inspection.js';
import { hookObject, onSettled } from './method-hooks.js';
import type { EndWatch, TrackedTransaction } from './tracked-transaction.js';

/** Each handle's latest transaction. A handle, such as a session, may be used for one transaction after another. */
const latest = hiddenField<TrackedTransaction>();

/** Creates the hook for one method of a handle. */
export type HandleHook = (handle: any) => ApplyTrap;

/** The hooks for a handle, by method name. If a method has several, each one wraps those before it in the list. */
export type HandleHooks = Readonly<Record<string, HandleHook | readonly HandleHook[]>>;

/**
 * Returns the open transaction that `value` is linked to, if any. Accepts any value, and runs none of its getters or
 * Proxy traps.
 */
export function openTransactionOf(value: unknown): TrackedTransaction | undefined {
  const transaction = latest.get(value);
  return transaction?.isOpen === true ? transaction : undefined;
}

/** True if `link()` has ever tied `value` to a transaction, even one that has ended. */
export function wasHandle(value: unknown): boolean {
  return latest.get(value) !== undefined;
}

/**
 * Records that `handle` now stands for `transaction`, and hooks the handle if it is new.
 *
 * @throws {TypeError} if the handle is frozen. Its transaction must then be ignored, because its end would go
 *   unnoticed.
 */
export function link(handle: object, transaction: TrackedTransaction, hooks: HandleHooks = {}): TrackedTransaction {
  for (const [name, each] of wasHandle(handle) ? [] : Object.entries(hooks)) {
    for (const hook of typeof each === 'function' ? [each] : each) hookObject(handle, name, hook(handle));
  }

  latest.set(handle, transaction);
  return transaction;
}

/**
 * Creates the hook for a method that sends a statement, and counts that statement. If a lock does not allow the query
 * (see `noteStatement()`), the method fails before anything is sent.
 */
export function sends(sqlOf: (first: unknown) => unknown = (sql) => sql): HandleHook {
  return (handle) => (method, self, args) => {
    try {
      openTransactionOf(handle)?.noteStatement(sqlOf(args[0]));
    } catch (error) {
      // If the method is async, reject instead of throwing. The library may not clean up after a synchronous error.
      const isAsync = types.isAsyncFunction(method) && !types.isGeneratorFunction(method);
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- thrown by our own check
      if (isAsync) return Promise.reject(error);
      throw error;
    }
    return Reflect.apply(method, self, args) as unknown;
  };
}

/**
 * Creates the hook for a method that ends the transaction, even if the method fails. Once the call has settled,
 * `isOver` can return false to keep the transaction open.
 */
export function ends(isOver: (handle: any, error: unknown) => boolean = () => true): HandleHook {
  return (handle) => (method, self, args) => {
    const transaction = openTransactionOf(handle);
    const result: unknown = Reflect.apply(method, self, args);
    return transaction ? onSettled(result, (error) => isOver(handle, error) && transaction.end()) : result;
  };
}

/**
 * Creates the hook for a method that commits. If a lock that guards the transaction was lost, the hook *refuses* the
 * commit: it rolls back, and then rejects. The rollback cannot be left to the app, which may return its connection to
 * the pool after a failed commit.
 *
 * @param isFinal - false for a call that must not be refused, such as one that only releases a savepoint.
 */
export function commits(
  rollBack: (handle: any, refusal: Error) => unknown,
  isFinal: (handle: any) => boolean = () => true,
): HandleHook {
  return (handle) => (method, self, args) => {
    const refusal = isFinal(handle) ? openTransactionOf(handle)?.refuseCommit() : undefined;
    if (refusal === undefined) return Reflect.apply(method, self, args) as unknown;

    const fail = (): Promise<never> => Promise.reject(refusal);
    return Promise.try(rollBack, handle, refusal).then(fail, fail);
  };
}

/**
 * The hook for a method that rolls back. A refused commit has already rolled back, so the app's own rollback may fail
 * with an error such as "no transaction". That error is swallowed, because it would hide why the commit failed.
 */
export const rollsBack: HandleHook = (handle) => (method, self, args) => {
  const run = (): unknown => Reflect.apply(method, self, args);
  const transaction = latest.get(handle);
  return transaction?.wasRefused === true && !transaction.isOpen ? Promise.try(run).catch(() => undefined) : run();
};

/**
 * Ends the transaction when its connection closes. The database rolls the transaction back then, and may itself close
 * the connection after a timeout. This listens to the socket, because an `error` listener on the connection would hide
 * an unhandled error from the app.
 *
 * @param connection - a client of `pg`, or a connection of `mysql2`. Anything else is not watched.
 */
export function closeOf(connection: unknown): EndWatch {
  return (end) => {
    const socket = fieldOf(connection, 'stream') ?? fieldOf(fieldOf(connection, 'connection'), 'stream');
    if (!(socket instanceof Socket)) return undefined;
    if (socket.destroyed) end();

    socket.once('close', end);
    return () => void socket.off('close', end);
  };
}
