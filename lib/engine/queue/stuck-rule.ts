// When a lock counts as stuck. The log, the dashboard and the CLI all decide by this rule.
import type { StoredLock } from '../store/lock-store.interface.js';
import { EXCLUSIVE, permitsOf } from '../store/permits.js';

/** How many callers must give up during one hold. Fewer could be one user retrying during a long task. */
export const STUCK_CALLERS = 5;

/** The dashboard and the CLI raise the alarm once the hold has lasted this long. They take it back when it ends. */
export const SHOW_AFTER_MS = 10_000;

/** A log line stays, so the log waits for longer. With the default `ttl`, a dead process's lock expires by then. */
export const WARN_AFTER_MS = 30_000;

/** Whether the lock will count as stuck if its hold lasts. A key that only `minHold` keeps has no holder. */
export function isSuspect({ giveUps, isReleased }: StoredLock): boolean {
  return isReleased !== true && (giveUps?.callers ?? 0) >= STUCK_CALLERS;
}

export function mayBeStuck(lock: StoredLock): boolean {
  // Permits usually limit slow work, and a full semaphore that admits nobody for ten seconds is only overloaded.
  const limitMs = permitsOf(lock.value) === EXCLUSIVE ? SHOW_AFTER_MS : WARN_AFTER_MS;
  return isSuspect(lock) && heldMsOf(lock) > limitMs;
}

/** @param blocksListener - whether a listener has waited for `WARN_AFTER_MS`. One is enough, as it never gives up. */
export function deservesWarning(lock: StoredLock, blocksListener: boolean): boolean {
  const blocksCallers = isSuspect(lock) || (blocksListener && lock.isReleased !== true);
  return blocksCallers && heldMsOf(lock) > WARN_AFTER_MS;
}

export function heldMsOf({ giveUps }: StoredLock): number {
  return giveUps?.heldMs ?? 0;
}
