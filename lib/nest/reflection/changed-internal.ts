import { RedisLockOptionsError } from '../../errors/redis-lock-options.error.js';

/**
 * The error for code that misses an undocumented member of Nest, and would give a wrong result without it.
 * docs/design.md lists these internals.
 *
 * @param purpose - completes "nestjs-redis-lock needs it to".
 */
export function changedInternalError(packageName: string, internal: string, purpose: string): RedisLockOptionsError {
  const message =
    `This version of ${packageName} has changed ${internal}. nestjs-redis-lock needs it to ${purpose}. ` +
    `Update nestjs-redis-lock, or go back to your previous version of ${packageName}.`;
  return new RedisLockOptionsError({ option: packageName, message });
}
