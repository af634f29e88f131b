import { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';

/**
 * Creates the error to throw if a Nest package no longer has an undocumented member that this package relies on, and
 * carrying on would give a wrong result. docs/design.md lists these internals.
 *
 * @param purpose - the end of the sentence "nestjs-redis-lock needs it to …".
 */
export function changedInternalError(packageName: string, internal: string, purpose: string): RedisLockOptionsError {
  const message =
    `This version of ${packageName} has changed ${internal}. nestjs-redis-lock needs it to ${purpose}. ` +
    `Update nestjs-redis-lock, or go back to your previous version of ${packageName}.`;
  return new RedisLockOptionsError({ option: packageName, message });
}
