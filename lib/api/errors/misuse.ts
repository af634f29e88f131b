import { RedisLockOptionsError } from './redis-lock-options.error.js';

/** The error for a `RedisLockService` that was constructed like any other class, without the module's arguments. */
export function notMadeByModule(): RedisLockOptionsError {
  const message =
    'RedisLockService must come from its module. ' +
    'Remove it from "providers", do not create it with new, and import RedisLockModule.forRoot(). ' +
    'In a unit test, import RedisLockTestingModule.forRoot() from nestjs-redis-lock/testing.';
  return new RedisLockOptionsError({ option: 'RedisLockService', message });
}

/**
 * The error for a method that is called without its object, such as `withLock` instead of
 * `(key, fn) => locks.withLock(key, fn)`.
 */
export function unboundMethodError(className: string, method: string, object = 'locks'): RedisLockOptionsError {
  const message =
    `${className}.${method}() was called without "this". ` +
    `Pass (...args) => ${object}.${method}(...args) instead of ${object}.${method}.`;
  return new RedisLockOptionsError({ option: className, message });
}
