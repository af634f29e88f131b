import { RedisLockError } from './redis-lock.error.js';

/**
 * Code runs without the lock that it needs. This is a bug in your app, not contention. `assertLocked()` throws it.
 *
 * @publicApi
 */
export class LockNotHeldError extends RedisLockError {
  static override readonly code = 'LOCK_NOT_HELD';

  readonly code = LockNotHeldError.code;

  /**
   * For tests and other lock implementations.
   *
   * @param key - the key of the missing lock, without the module's prefix. Default: no particular lock.
   * @param message - replaces the default message.
   */
  constructor(key?: string, message = defaultMessage(key)) {
    super('LockNotHeldError', LockNotHeldError.code, message, { key });
  }

  /** For a handler that did not run because its request already had a response, for example after a timeout. */
  static afterAnswer(target: string): LockNotHeldError {
    const message = `${target} did not run: its request already had a response, so its lock had been released.`;
    return new LockNotHeldError(undefined, message);
  }
}

function defaultMessage(key: string | undefined): string {
  const what = key === undefined ? 'No lock is held here' : `Lock "${key}" is not held here`;
  return `${what}: this code must run within withLock() or a method under @WithLock().`;
}
