// When a lock counts as stuck. The log, the dashboard and the CLI all decide by this rule.
import type { StoredLock } from '../store/lock-store.interface.js';
import { EXCLUSIVE, permitsOf } from '../store/permits.js';

/** How many callers must give up during one hold. Fewer could be one user retrying during a long task. */
const STUCK_CALLERS = 5;

/** The dashboard and the CLI raise the alarm once the hold has lasted this long. They take it back when it ends. */
export const SHOW_AFTER_MS = 10_000;

/**
 * The hold time from which a warning is logged. It is longer than `SHOW_AFTER_MS`, because a log line cannot be taken
 * back. With the default `ttl`, a dead process's lock has expired by then.
 */
export const WARN_AFTER_MS = 30_000;

/**
 * Whether the lock will count as stuck if the current hold goes on for long enough. That takes many callers that gave
 * up, or one listener that has waited for `WARN_AFTER_MS`, because listeners never give up. A key that is released but
 * still blocked by `minHold` has no holder, so it is never a suspect.
 */
export function isSuspect(lock: StoredLock): boolean {
  return lock.isReleased !== true && (hasManyCallers(lock) || lock.giveUps?.hasLateListener === true);
}

export function mayBeStuck(lock: StoredLock): boolean {
  // Permits usually limit slow work, and a full semaphore that admits nobody for ten seconds is only overloaded.
  const showsEarly = permitsOf(lock.value) === EXCLUSIVE && hasManyCallers(lock);
  return isSuspect(lock) && heldMsOf(lock) >= (showsEarly ? SHOW_AFTER_MS : WARN_AFTER_MS);
}

export function deservesWarning(lock: StoredLock): boolean {
  return isSuspect(lock) && heldMsOf(lock) >= WARN_AFTER_MS;
}

function hasManyCallers({ giveUps }: StoredLock): boolean {
  return (giveUps?.callers ?? 0) >= STUCK_CALLERS;
}

export function heldMsOf({ giveUps }: StoredLock): number {
  return giveUps?.heldMs ?? 0;
}
