import { RedisLockError } from './redis-lock.error.js';

/**
 * `maxWaiters` callers in this process are already waiting for the key, or the process has no memory left for waiting
 * listeners. `onBusy` does not apply.
 *
 * @publicApi
 */
export class LockQueueFullError extends RedisLockError {
  static override readonly code = 'LOCK_QUEUE_FULL';

  readonly code = LockQueueFullError.code;

  /**
   * For tests and other lock implementations.
   *
   * @param key - the key, without the module's prefix.
   * @param maxWaiters - the module's limit.
   */
  constructor(key: string, maxWaiters: number) {
    const message =
      `Lock "${key}" already has ${maxWaiters} waiting callers in this process, ` +
      'the most that maxWaiters allows. If this load is normal, raise maxWaiters above your largest burst.';
    super('LockQueueFullError', LockQueueFullError.code, message, { key });
  }
}
