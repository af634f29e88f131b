import { RedisLockError } from './redis-lock.error.js';

/** The symbol is registered, because another copy of the package may turn the error into a response. */
const INTERRUPTED = Symbol.for('nestjs-redis-lock:interrupted');

/**
 * Marks a lock error that has interrupted work under a lock. That work may already have had effects, so the
 * response must not invite the client to retry. Errors of the app are not changed.
 */
export function noteInterrupted(error: unknown): void {
  if (error instanceof RedisLockError && Object.isExtensible(error)) {
    Object.defineProperty(error, INTERRUPTED, { value: true, configurable: true });
  }
}

export function hasInterrupted(error: RedisLockError): boolean {
  return INTERRUPTED in error;
}
