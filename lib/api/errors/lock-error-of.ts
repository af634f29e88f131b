import { LockLostError } from './lock-lost.error.js';
import { RedisLockError } from './redis-lock.error.js';

/** Limits the search, because a getter could return a new cause each time. No real error has this many causes. */
const MAX_ERRORS = 1_000;

/** The properties in which `Error`, `AggregateError` and `SuppressedError` keep other errors. */
type NestedErrors = Partial<Record<'cause' | 'errors' | 'error' | 'suppressed', unknown>>;

/**
 * Returns `thrown` if it is a lock error, and otherwise the `LockLostError` among its causes, if there is one. Most
 * work whose signal aborts fails with an error of its own, such as an `AbortError`, which has the loss as its cause.
 */
export function lockErrorOf(thrown: unknown): RedisLockError | undefined {
  if (thrown === undefined || thrown instanceof RedisLockError) return thrown;

  // A breadth-first search: iterating over a set also visits the entries that are added meanwhile.
  const found = new Set<unknown>([thrown]);
  for (const each of found) {
    try {
      if (each instanceof LockLostError) return each;

      const { cause, errors, error, suppressed } = each as NestedErrors;
      if (found.size < MAX_ERRORS) [cause, errors, error, suppressed].flat().forEach((next) => found.add(next));
    } catch {
      // The entry is `undefined` or `null`, or one of its getters has thrown.
    }
  }
  return undefined;
}
