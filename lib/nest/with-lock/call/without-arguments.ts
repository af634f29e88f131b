/*
 * Detects when one of the app's functions (the key function, `onBusy`, or that of another option) reads the method's
 * arguments too early. The interceptor tries to lock before Nest's pipes run, when the arguments do not exist yet.
 *
 * A template can be inspected for `{0}`, but a function has to be called to find out whether it needs the arguments. It
 * must not continue with fake values, so it gets an array that throws when read. The function may catch that exception,
 * so the read is also recorded.
 */
import { types } from 'node:util';
import type { Key } from '../key/key-template.js';

/** The outcome of an attempt that needed the method's arguments. The lock is then acquired after the pipes instead. */
export const POSTPONED = { action: 'postpone' } as const;
export type Postponed = typeof POSTPONED;

/**
 * Thrown to postpone locking until the pipes have run. Usually, one of the app's functions has tried to read the
 * method's arguments before they exist. ../handler/provisional-key.ts also throws it when it gives up on locking a key
 * before the pipes.
 */
export class NoArgumentsYet extends Error {
  override readonly message =
    'The method arguments only exist after the pipes have run. This function is then called again.';
  /** Set if the app's key function caught this error and returned a key anyway. See ../handler/provisional-key.ts. */
  provisionalKey: Key | undefined;
}

/** The last read of missing arguments. The functions whose reads count are synchronous, so one variable is enough. */
let earlyRead: NoArgumentsYet | undefined;

function onRead(): never {
  earlyRead = new NoArgumentsYet();
  throw earlyRead;
}

const ON_ANY_READ = { get: onRead, has: onRead, ownKeys: onRead, getOwnPropertyDescriptor: onRead };

/**
 * Returns a stand-in for the method's arguments, which throws `NoArgumentsYet` on any read, such as `args[0]`. Merely
 * passing it around does not throw, so `({ args }) => …` is fine until the function looks inside `args`.
 *
 * Each call needs its own, because the app may cache a result by the identity of `args`.
 */
export function missingArguments(): readonly unknown[] {
  return new Proxy([], ON_ANY_READ);
}

/**
 * Runs the app's key, `ticket` or `transaction` function. If it reads `args` before the pipes have produced them,
 * throws `NoArgumentsYet`, whatever the function itself returned or threw. It is called again after the pipes.
 *
 * Do not use this for `onBusy` or `metadata`. They do not decide which lock a call gets, so they may catch the failed
 * read and return a result. A second `onBusy` call would repeat its work, and postponing the lock for `metadata` would
 * let the pipes run unlocked.
 */
export function unlessReadEarly<T>(args: readonly unknown[], callApp: () => T): T {
  if (!types.isProxy(args)) return callApp();

  // Another function may already have tried to read the arguments. Forget that, so `callApp` is not blamed.
  earlyRead = undefined;
  try {
    return callApp();
  } finally {
    throwIfReadEarly();
  }
}

/** Calls the app's key function through `makeKey`. Throws `NoArgumentsYet` if it reads `args` before they exist. */
export function keyUnlessReadEarly(args: readonly unknown[], makeKey: () => Key): Key {
  if (!types.isProxy(args)) return makeKey();

  return unlessReadEarly(args, () => {
    const key = makeKey();
    // The key function may have caught the error and returned a key anyway. Attach that key to the error, which
    // `unlessReadEarly()` is about to throw again.
    if (earlyRead !== undefined) earlyRead.provisionalKey = key;
    return key;
  });
}

function throwIfReadEarly(): void {
  const error = earlyRead;
  earlyRead = undefined;
  if (error !== undefined) throw error;
}
