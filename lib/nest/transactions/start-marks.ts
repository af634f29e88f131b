/*
 * Marks the code that opens a transaction by hand. There is no callback to wrap, so `enterWith()` marks the running
 * code and all that follows it.
 *
 * Two steps leave a mark: the start itself, and the step before it, in which the app gets its connection or session. A
 * helper that awaits that first step only passes the first mark on to its caller.
 *
 * A mark also reaches siblings (see `TransactionStart`). Whatever begins while a start is still under way has not
 * awaited it, and so is such a sibling: it drops that mark.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { TransactionStart } from '../../engine/context/transaction.interface.js';
import type { ApplyTrap } from '../reflection/replacement.js';
import { hiddenField } from './hidden-field.js';
import { tryRead } from './inspection.js';
import { onResolved } from './method-hooks.js';
import type { TrackedTransaction } from './tracked-transaction.js';

/** A mark. It has no transaction until that has begun. */
export class Start {
  transaction: TrackedTransaction | undefined;
}

interface Marks {
  /** The oldest first. Only the last one can be without a transaction. */
  readonly starts: readonly Start[];
  /** Set inside a library that is opening a transaction. */
  readonly opening?: Opening;
}

/** Not a scope: a start that never begins has no end, and would keep all scopes around it in memory. */
const context = new AsyncLocalStorage<Marks | undefined>();

/** For each connection or session, the mark that waits for its next transaction. */
const waiting = hiddenField<Start>();

export function currentStarts(): readonly TransactionStart[] | undefined {
  const open = context.getStore()?.starts.filter(isOpen);
  return open?.length === 0 ? undefined : open;
}

/** Marks the running code, and all that follows it. */
export function enterStart(start = new Start()): Start {
  const marks = context.getStore();
  if (marks?.starts.at(-1) === start) return start;

  marks?.opening?.noteStartBeneath(start);
  context.enterWith({ ...marks, starts: [...(marks?.starts.filter(isOpen) ?? []), start] });
  return start;
}

/** Runs `body`, whose marks do not reach the running code. */
export function withoutMarking(body: () => unknown): unknown {
  return context.run({ starts: context.getStore()?.starts ?? [] }, body);
}

/** Marks the running code for the next transaction on `handle`. */
export function awaitStartOn(handle: object): void {
  waiting.set(handle, enterStart(waiting.get(handle)));
}

/** Gives a transaction that has begun to its start, and to the mark that has waited for it. */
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

/** Creates the hook for such a method. */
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
 * One call in which a library opens a transaction. It may use another hooked library for that, as Kysely uses `pg`. The
 * marks of that library must not reach the app, which would see one transaction as two.
 */
export class Opening {
  readonly #starts = context.getStore()?.starts.filter(isOpen) ?? [];
  /**
   * `undefined` after `finish()`. A connection that the library has created keeps this object for as long as it lives.
   */
  #beneath: Start[] | undefined = [];

  /** Runs the library's code. */
  run(body: () => unknown): unknown {
    return context.run({ starts: this.#starts, opening: this }, body);
  }

  /** Runs the app's callback, with the starts that its caller had. */
  runCallback(body: () => unknown): unknown {
    return context.run({ starts: this.#starts }, body);
  }

  noteStartBeneath(start: Start): void {
    this.#beneath?.push(start);
  }

  /**
   * The library beneath may see an end that the one above misses, such as a broken connection. So the two are linked.
   *
   * @param transaction - the transaction that has begun, if any.
   */
  finish(transaction?: TrackedTransaction): void {
    const open = new Set(this.#beneath?.filter(isOpen).map((start) => start.transaction));
    this.#beneath = undefined;

    // With several, the app's subscriber has opened one too, and nothing shows which is which.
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
