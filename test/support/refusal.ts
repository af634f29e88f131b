import { expect } from '@jest/globals';
import { RedisLockOptionsError } from '../../lib/api/errors/redis-lock-options.error.js';

/** Returns the `RedisLockOptionsError` that `run` throws. Fails the test if it throws nothing or another error. */
export function refusalOf(run: () => unknown): RedisLockOptionsError {
  try {
    run();
  } catch (error) {
    expect(error).toBeInstanceOf(RedisLockOptionsError);
    return error as RedisLockOptionsError;
  }
  throw new Error('The options were not refused.');
}
