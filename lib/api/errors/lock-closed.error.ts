import { RedisLockError } from './redis-lock.error.js';

/**
 * The app is shutting down, and the caller cannot get its turn before the lock service closes.
 *
 * @publicApi
 */
export class LockClosedError extends RedisLockError {
  static override readonly code = 'LOCK_CLOSED';

  readonly code = LockClosedError.code;

  /**
   * For tests and other lock implementations.
   *
   * @param key - the lock key, without the module's prefix. Default: no particular lock.
   */
  constructor(key?: string) {
    const what = key === undefined ? 'No lock can be acquired' : `Lock "${key}" was not acquired`;
    super('LockClosedError', LockClosedError.code, `${what}: the lock service is shutting down.`, { key });
  }
}
