import { expect } from '@jest/globals';
import { RedisLockOptionsError } from '../../lib/errors/redis-lock-options.error.js';

/** Returns the error of options that are refused. Fails the test if they are not. */
export function refusalOf(run: () => unknown): RedisLockOptionsError {
  try {
    run();
  } catch (error) {
    expect(error).toBeInstanceOf(RedisLockOptionsError);
    return error as RedisLockOptionsError;
  }
  throw new Error('The options were not refused.');
}
