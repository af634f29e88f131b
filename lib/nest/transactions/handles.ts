/* Follows a transaction through its handle: the library's object that runs its queries, and often ends it too. */
import { Socket } from 'node:net';
import { types } from 'node:util';
import type { ApplyTrap } from '../reflection/replacement.js';
import { hiddenField } from './hidden-field.js';
import { fieldOf } from './inspection.js';
import { hookObject, onSettled } from './method-hooks.js';
import type { EndWatch, TrackedTransaction } from './tracked-transaction.js';

/** A handle may be used for one transaction after another. This has its latest. */
const latest = hiddenField<TrackedTransaction>();

/** Creates the hook for one method of a handle. */
export type HandleHook = (handle: any) => ApplyTrap;

/** The hooks for a handle, by the names of its methods. The first of several is the innermost. */
export type HandleHooks = Readonly<Record<string, HandleHook | readonly HandleHook[]>>;

/** Runs no code of `value`, which may be anything. */
export function openTransactionOf(value: unknown): TrackedTransaction | undefined {
  const transaction = latest.get(value);
  return transaction?.isOpen === true ? transaction : undefined;
}

/** True if `value` stands for a transaction, or has ever done so. */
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

/** For a method that sends a statement. If a lock refuses it, the method fails before anything is sent. */
export function sends(sqlOf: (first: unknown) => unknown = (sql) => sql): HandleHook {
  return (handle) => (method, self, args) => {
    try {
      openTransactionOf(handle)?.noteStatement(sqlOf(args[0]));
    } catch (error) {
      // The library may only clean up after a rejection.
      const isAsync = types.isAsyncFunction(method) && !types.isGeneratorFunction(method);
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- thrown by our own check
      if (isAsync) return Promise.reject(error);
      throw error;
    }
    return Reflect.apply(method, self, args) as unknown;
  };
}

/** For a method that ends the transaction, even if it fails. `isOver` is asked when the call has settled. */
export function ends(isOver: (handle: any, error: unknown) => boolean = () => true): HandleHook {
  return (handle) => (method, self, args) => {
    const transaction = openTransactionOf(handle);
    const result: unknown = Reflect.apply(method, self, args);
    return transaction ? onSettled(result, (error) => isOver(handle, error) && transaction.end()) : result;
  };
}

/**
 * For a method that commits. If a lock refuses that, the method rolls back instead, and then fails. The rollback cannot
 * be left to the app, which may return its connection to the pool after a failed commit.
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

/** For a method that rolls back. After a refused commit, the library's "no transaction" would hide the refusal. */
export const rollsBack: HandleHook = (handle) => (method, self, args) => {
  const run = (): unknown => Reflect.apply(method, self, args);
  const transaction = latest.get(handle);
  return transaction?.wasRefused === true && !transaction.isOpen ? Promise.try(run).catch(() => undefined) : run();
};

/**
 * A database rolls a transaction back when its connection closes, and closes the connection after a timeout. The watch
 * listens to the socket, because an `error` listener on the connection would hide an unhandled error from the app.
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
