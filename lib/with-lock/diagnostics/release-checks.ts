import type { LockHandle } from '../../engine/lock/lock-handle.js';

const checksByLock = new WeakMap<LockHandle, Map<object, () => void>>();

/**
 * Registers `check` to be called just before `lock` is released. `check` must not throw.
 *
 * @param topic - any object that identifies the check. A lock keeps only the latest check for each topic, so that
 *   checks do not pile up on a long-held lock.
 */
export function checkAtRelease(lock: LockHandle, topic: object, check: () => void): void {
  const checks = checksByLock.get(lock) ?? new Map<object, () => void>();
  checksByLock.set(lock, checks.set(topic, check));
  lock.onRelease = runChecks;
}

function runChecks(this: LockHandle): void {
  const checks = checksByLock.get(this);
  // Drop the checks. They reference transactions and other locks, which would leak if the app keeps the released lock.
  checksByLock.delete(this);
  for (const check of checks?.values() ?? []) check();
}
