import { LockLostError } from './lock-lost.error.js';
import { RedisLockError } from './redis-lock.error.js';

/** Enough for any real error. A getter could return a new cause each time. */
const MAX_ERRORS = 1_000;

/** Where errors keep others: `Error`, `AggregateError` and `SuppressedError`. */
type NestedErrors = Partial<Record<'cause' | 'errors' | 'error' | 'suppressed', unknown>>;

/**
 * The lock error as which an error counts: itself, or the lost lock behind it. Most work whose signal aborts fails with
 * an error of its own, such as an `AbortError`, which has the loss as its cause.
 */
export function lockErrorOf(thrown: unknown): RedisLockError | undefined {
  if (thrown instanceof RedisLockError) return thrown;
  const found = new Set([thrown]);
  // The loop also visits what it adds.
  for (const each of found) {
    try {
      if (each instanceof LockLostError) return each;
      const { cause, errors, error, suppressed } = each as NestedErrors;
      if (found.size < MAX_ERRORS) [cause, errors, error, suppressed].flat().forEach((next) => found.add(next));
    } catch {
      // It is not an object, or a getter has thrown.
    }
  }
  return undefined;
}
