import { hide, RedisLockError, type RedisLockErrorInit } from './redis-lock.error.js';

/**
 * Marks a key error as a bug in the app, which no client can correct. The symbol is registered, because another copy of
 * the package may turn the error into a response.
 */
const BUG = Symbol.for('nestjs-redis-lock:bug');

/** The `init` of the key errors that this package throws. They count as bugs unless `markClientFault()` is called. */
export const APP_FAULT = { [BUG]: true } as RedisLockErrorInit;

/** Records that the key is invalid because of data that the client of a handler has sent. */
export function markClientFault(error: object): void {
  hide(error, { [BUG]: false });
}

export function isBug(error: object): boolean {
  return (error as { [BUG]?: unknown })[BUG] === true;
}

/**
 * The key is invalid, or could not be built from the call's data. Redis was not contacted.
 *
 * @publicApi
 */
export class LockKeyError extends RedisLockError {
  static override readonly code = 'LOCK_KEY';

  readonly code = LockKeyError.code;

  /** Key functions can throw it too, to reject a call. */
  constructor(message: string, init: RedisLockErrorInit = {}) {
    super('LockKeyError', LockKeyError.code, message, init);
    if (init === APP_FAULT) hide(this, { [BUG]: true });
  }
}
