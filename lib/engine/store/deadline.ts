import { backendError, StoreFailure } from './store-failure.js';
import type { Clock } from '../time/clock.js';

/**
 * Settles like `work`, or rejects with an unknown outcome after `ms` milliseconds. A result that has arrived by then
 * counts, even if the event loop was too busy to read it.
 */
export function withTimeout<T>(clock: Clock, ms: number, work: Promise<T>): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    const giveUp = (): void => reject(timeoutFailure(`Redis did not answer within ${ms} ms`));
    const timer = clock.setTimer(ms, () => clock.afterReads(giveUp), 'process', 'steady');
    const clearTimer = (): void => clock.clearTimer(timer);

    work.then(clearTimer, clearTimer);
    work.then(resolve, (error: unknown) => reject(asStoreFailure(error)));
  });
}

/** The failure of a command whose reply did not arrive in time. Redis may have executed it. */
export function timeoutFailure(message: string): StoreFailure {
  return new StoreFailure(message, { transient: true, applied: 'unknown' });
}

/** A store that throws anything but a `StoreFailure` breaks its contract. The outcome then counts as unknown. */
export function asStoreFailure(error: unknown): StoreFailure {
  if (error instanceof StoreFailure) return error;

  const message = error instanceof Error ? error.message : String(error);
  return new StoreFailure(message, { transient: false, applied: 'unknown', cause: error });
}

/** Turns a failure of the store into a `LockBackendError` that says "Could not" and the `action`. */
export async function withBackendError<T>(reply: Promise<T>, action: string, key?: string): Promise<T> {
  try {
    return await reply;
  } catch (error) {
    throw backendError(`Could not ${action}`, asStoreFailure(error), key);
  }
}
