import type { Clock } from '../../../util/time/clock.js';
import { Stopwatch, withStall } from '../../../util/time/stopwatch.js';
import { backendError, StoreFailure } from './store-failure.js';

/** Settles like `work`, or rejects with a `StoreFailure` (outcome unknown) after `ms`, excluding event-loop stalls. */
export function withTimeout<T>(clock: Clock, ms: number, work: Promise<T>): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    const onLimit = (): void =>
      reject(timeoutFailure(withStall(`Redis timed out after ${ms} ms`, stopwatch.blockedMs)));
    const stopwatch = new Stopwatch(clock, ms, { keepAlive: 'process', onLimit });
    const stop = (): void => stopwatch.stop();

    work.then(stop, stop);
    work.then(resolve, (error: unknown) => reject(asStoreFailure(error)));
  });
}

/** The failure of a command whose reply did not arrive in time. Redis may have executed it. */
export function timeoutFailure(message: string): StoreFailure {
  return new StoreFailure(message, { transient: true, applied: 'unknown' });
}

/** Converts any error to a `StoreFailure`. Another error type is a bug in the store, so the outcome is unknown. */
export function asStoreFailure(error: unknown): StoreFailure {
  if (error instanceof StoreFailure) return error;

  const message = Error.isError(error) ? error.message : String(error);
  return new StoreFailure(message, { transient: false, applied: 'unknown', cause: error });
}

/** Awaits `reply`, and turns a store failure into a `LockBackendError` with the message "Could not <action>". */
export async function withBackendError<T>(reply: Promise<T>, action: string, key?: string): Promise<T> {
  try {
    return await reply;
  } catch (error) {
    throw backendError(`Could not ${action}`, asStoreFailure(error), key);
  }
}
