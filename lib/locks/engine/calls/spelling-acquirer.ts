import { LockBackendError } from '../../../api/errors/lock-backend.error.js';
import { LockNotAcquiredError } from '../../../api/errors/lock-not-acquired.error.js';
import { steadyNow } from '../../../util/time/clock.js';
import type { LockHandle } from '../holder/lock-handle.js';
import type { WaitLimit } from '../holder/wait-limit.js';
import type { AcquireKeys, AcquireOptions, Keys } from './acquire-options.interface.js';

/** How long a caller may hold the canonical spelling of a key while it waits for another spelling. */
const HOLD_AND_WAIT_MS = 1_000;

/**
 * If Redis fails again this soon, it may be refusing that one key permanently. The call then waits for the failing
 * group, instead of returning to the canonical queue in a tight loop.
 */
const MIN_RETURN_INTERVAL_MS = HOLD_AND_WAIT_MS / 2;

/**
 * Acquires the spellings of a call's keys, one group after the other. Callers wait for the canonical group, so they
 * keep their order however they spell a key. The wait for a later group is short, and can end in two ways:
 *
 * - The group is held. Its holder may need the canonical group to finish, as a caller with a hand-off ticket does. So
 *   the call releases what it has, waits for that group alone, and then tries the others once.
 * - Redis fails. The call releases what it has, and returns to the front of the canonical queue. It waits there, where
 *   it has no lease that the outage could end.
 *
 * Resolves with one lock for each group.
 */
export async function acquireSpellings(
  groups: readonly Keys[],
  options: AcquireOptions,
  limit: WaitLimit,
  acquireKeys: AcquireKeys,
): Promise<LockHandle[]> {
  const canonical = groups[0] as Keys;
  let awaited = canonical;
  let isReturning = false;
  let { backendWait } = options;
  let returnedAt = -Infinity;

  for (;;) {
    const first = await acquireKeys(awaited, { ...options, wait: limit.leftMs, backendWait, isReturning });
    const parts = new Map([[awaited, first]]);
    const heldAt = steadyNow(limit.clock);
    // With `renew: false`, try the other groups only once, because waiting for them would use up the first lease.
    const patience = awaited === canonical && options.renew ? HOLD_AND_WAIT_MS : 0;

    try {
      for (const group of groups.filter((each) => !parts.has(each))) {
        // If the first lock came from a ticket, releasing it to start over would lose it for good. So keep it, and
        // spend all the remaining `wait` on this group.
        const wait = Math.min(limit.leftMs, first.isContinued ? Infinity : patience);
        awaited = group;
        parts.set(group, await acquireKeys(group, { ...options, wait, backendWait, expectsRefusal: true }));
      }
      return groups.map((group) => parts.get(group) as LockHandle);
    } catch (error) {
      const isOutage = error instanceof LockBackendError;
      if (isOutage) preventHandOver([...parts.values()]);
      releaseUnused([...parts.values()]);
      if (!(isOutage || error instanceof LockNotAcquiredError) || limit.leftMs === 0) throw error;

      const now = steadyNow(limit.clock);
      backendWait = isOutage ? Math.max(0, backendWait - (now - heldAt)) : options.backendWait;
      isReturning = isOutage && backendWait > 0 && now - returnedAt >= MIN_RETURN_INTERVAL_MS;
      if (isReturning) [awaited, returnedAt] = [canonical, now];
    }
  }
}

/**
 * Keeps the leases from being handed to the next caller in this process. A hand-over needs no Redis command, so that
 * caller would overtake this one during the outage.
 */
function preventHandOver(parts: readonly LockHandle[]): void {
  for (const lock of parts.flatMap(({ locks }) => locks)) lock.stopRenewal();
}

/** Releases locks under which no work has run. So they have no `minHold`, and a failure is only retried, not logged. */
export function releaseUnused(parts: readonly LockHandle[]): void {
  for (const part of parts.toReversed()) {
    part.cancelMinHold();
    part.release().catch(() => undefined);
  }
}
