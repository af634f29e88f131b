import { RedisLockError, type RedisLockErrorInit } from './redis-lock.error.js';

/**
 * Redis could not be reached, did not reply in time, or rejected a command. The lock may be free or held. `cause` is
 * the Redis client's error, if there is one. It may have the server's address, which the message never has.
 *
 * @publicApi
 */
export class LockBackendError extends RedisLockError {
  static override readonly code = 'LOCK_BACKEND';

  readonly code = LockBackendError.code;

  /** For tests and other lock implementations. */
  constructor(message: string, init: RedisLockErrorInit = {}) {
    super('LockBackendError', LockBackendError.code, message, init);
  }
}
