/*
 * Tracks transactions that the app opens by hand, as with `await runner.startTransaction()`. There is no callback to
 * wrap, so `enterWith()` puts a *mark* (a `Start`) into the async context of the calling code and all that follows it.
 *
 * Two steps leave a mark: the start itself, and the step before it, in which the app gets its connection or session. A
 * mark only reaches a function's caller if it is set before that function's first `await`. So if a helper awaits the
 * connection and then starts the transaction, its caller only gets the first mark.
 *
 * A mark also reaches *siblings*: other work of the same caller that is not in the transaction (see
 * `TransactionStart`). Work that begins while the start is still under way cannot have awaited it. So it must be a
 * sibling, and drops that mark.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { TransactionStart } from '../../locks/engine/context/transaction.interface.js';
import type { ApplyTrap } from '../framework/reflection/replacement.js';
import { hiddenField } from './hidden-field.js';
import { tryRead } from './inspection.js';
import { onResolved } from './method-hooks.js';
import type { TrackedTransaction } from './tracked-transaction.js';

/** Marks an async context in which the app opens a transaction by hand. `transaction` is set once it has begun. */
export class Start {
  transaction: TrackedTransaction | undefined;
}

interface Marks {
  /** The oldest first. Only the last one can be without a transaction. */
  readonly starts: readonly Start[];
  /** Set while the running code is a library's own code that opens a transaction. */
  readonly opening?: Opening;
}

/**
 * The marks have their own storage, instead of being part of the chain of lock scopes. If a mark's transaction never
 * begins, the mark never ends, and it would keep all outer scopes in memory.
 */
const context = new AsyncLocalStorage<Marks | undefined>();

/** For each connection or session, the mark that was left when the app got it. Its next transaction fills that mark. */
const waiting = hiddenField<Start>();

export function currentStarts(): readonly TransactionStart[] | undefined {
  const open = context.getStore()?.starts.filter(isOpen);
  return open?.length === 0 ? undefined : open;
}

/** Adds a mark to the async context of the running code, and of all code that follows it. */
export function enterStart(start = new Start()): Start {
  const marks = context.getStore();
  if (marks?.starts.at(-1) === start) return start;

  marks?.opening?.noteStartBeneath(start);
  context.enterWith({ ...marks, starts: [...(marks?.starts.filter(isOpen) ?? []), start] });
  return start;
}

/** Runs `body` in its own async context, so that any marks that it adds do not reach the caller. */
export function withoutMarking(body: () => unknown): unknown {
  return context.run({ starts: context.getStore()?.starts ?? [] }, body);
}

/** Adds a mark to the async context, which will point to the next transaction that begins on `handle`. */
export function awaitStartOn(handle: object): void {
  waiting.set(handle, enterStart(waiting.get(handle)));
}

/**
 * Stores a transaction that has just begun in both of its marks: `start`, and the earlier one from when the app got
 * `handle`.
 */
export function noteBegun(start: Start, handle: object, transaction: TrackedTransaction | undefined): void {
  start.transaction = transaction;

  const earlier = waiting.get(handle);
  if (earlier === undefined) return;

  earlier.transaction = transaction;
  waiting.set(handle, undefined);
}

/** Creates the hook for a method that gives the app a connection or a session. */
export function connects(onHandle: (handle: any) => void): ApplyTrap {
  return (method, self, args) => {
    const result = withoutMarking(() => Reflect.apply(method, self, args));
    const start = enterStart();
    return onResolved(result, (handle) => {
      onHandle(handle);
      waiting.set(handle as object, start);
    });
  };
}

/** Describes a library's method that opens a transaction, and leaves its end to the app. Each member may throw. */
export interface StartMethod {
  /** True if the call opens no transaction of its own, such as one that creates a savepoint. */
  isSkipped?(self: any, args: readonly any[]): boolean;
  /** Follows the transaction that has begun. `result` is the value of the method's promise. */
  follow(self: any, args: readonly any[], result: any): TrackedTransaction | undefined;
}

/** Creates the hook for a library's method that opens a transaction, and leaves its end to the app. */
export function startsByHand(library: StartMethod): ApplyTrap {
  return (method, self, args) => {
    if (tryRead(() => library.isSkipped?.(self, args)) === true) return Reflect.apply(method, self, args) as unknown;

    const opening = new Opening();
    const result = opening.run(() => Reflect.apply(method, self, args));
    const start = enterStart();
    const onBegun = (value: unknown): void => {
      noteBegun(
        start,
        self as object,
        tryRead(() => library.follow(self, args, value)),
      );
      opening.finish(start.transaction);
    };
    return onResolved(result, onBegun, () => opening.finish());
  };
}

/**
 * One call in which a library opens a transaction. The library may use another hooked library for that, as Kysely uses
 * `pg`. This class keeps the underlying library's marks from reaching the app's code, where one transaction would
 * otherwise look like two.
 */
export class Opening {
  readonly #starts = context.getStore()?.starts.filter(isOpen) ?? [];
  /**
   * The marks that the underlying library has left during this call. `finish()` drops them to free their memory,
   * because a connection that was created during the call keeps this object alive through its async context.
   */
  #beneath: Start[] | undefined = [];

  /** Runs the library's code. */
  run(body: () => unknown): unknown {
    return context.run({ starts: this.#starts, opening: this }, body);
  }

  /** Runs the app's callback with the marks that the app had before this call, and none from the libraries. */
  runCallback(body: () => unknown): unknown {
    return context.run({ starts: this.#starts }, body);
  }

  noteStartBeneath(start: Start): void {
    this.#beneath?.push(start);
  }

  /**
   * Makes `transaction` end when the underlying library's transaction ends. That library may notice an end that the
   * upper one misses, such as a broken connection.
   *
   * @param transaction - the transaction that has begun, if any.
   */
  finish(transaction?: TrackedTransaction): void {
    const open = new Set(this.#beneath?.filter(isOpen).map((start) => start.transaction));
    this.#beneath = undefined;

    // If several transactions have begun during the call, one of the app's subscribers has opened its own. There is no
    // way to tell which one belongs to `transaction`, so link none.
    const [inner] = open.size === 1 ? open : [];
    if (inner === undefined || inner === transaction) return;

    transaction?.endWith((end) => {
      inner.onEnd(end);
      return undefined;
    });
  }
}

function isOpen(start: Start): start is Start & { transaction: TrackedTransaction } {
  return start.transaction?.isOpen === true;
}
