import { RedisLockError } from './redis-lock.error.js';

/** The symbol is registered, because another copy of the package may answer the client. */
const INTERRUPTED = Symbol.for('nestjs-redis-lock:interrupted');

/**
 * Marks a lock error that ended work under another lock. That work may have had effects, so clients must not simply
 * retry. Errors of the app are not changed.
 */
export function noteInterrupted(error: unknown): void {
  if (error instanceof RedisLockError && Object.isExtensible(error)) {
    Object.defineProperty(error, INTERRUPTED, { value: true, configurable: true });
  }
}

export function hasInterrupted(error: RedisLockError): boolean {
  return INTERRUPTED in error;
}
