import type { LockHandle } from '../../engine/lock/lock-handle.js';

const checksByLock = new WeakMap<LockHandle, Map<object, () => void>>();

/**
 * Calls `check` just before `lock` is released. It must not throw.
 *
 * @param topic - a check replaces an earlier one of the same topic, so a lock that is held for long collects only a few.
 */
export function checkAtRelease(lock: LockHandle, topic: object, check: () => void): void {
  const checks = checksByLock.get(lock) ?? new Map<object, () => void>();
  checksByLock.set(lock, checks.set(topic, check));
  lock.onRelease = runChecks;
}

function runChecks(this: LockHandle): void {
  const checks = checksByLock.get(this);
  // The app may keep a released lock, which must not keep transactions or other locks in memory.
  checksByLock.delete(this);
  for (const check of checks?.values() ?? []) check();
}
