import { lookAt } from './leak-watch.js';

/** The present state of a promise. */
export interface Watched<T> {
  readonly state: 'pending' | 'fulfilled' | 'rejected';
  readonly value: T | undefined;
  readonly error: any;
}

/** Watches a promise without waiting for it. A rejection counts as handled. */
export function watch<T>(promise: Promise<T>): Watched<T> {
  const watched = {
    state: 'pending' as Watched<T>['state'],
    value: undefined as T | undefined,
    error: undefined as unknown,
  };
  promise.then(
    (value) => Object.assign(watched, { state: 'fulfilled', value }),
    (error: unknown) => Object.assign(watched, { state: 'rejected', error: scanForLeaks(error) }),
  );
  return watched;
}

/** Returns the error of a promise. Fails the test if the promise does not reject. */
export async function rejection(promise: Promise<unknown>): Promise<any> {
  try {
    await promise;
  } catch (error) {
    return scanForLeaks(error);
  }
  throw new Error('It was expected to reject, and did not.');
}

/** If `error` is a lock error, scans its JSON form for leaked secrets. Returns the error. */
function scanForLeaks(error: unknown): unknown {
  if ((error as { code?: unknown } | undefined)?.code?.toString().startsWith('LOCK_') === true)
    lookAt('errors', JSON.stringify(error));
  return error;
}
