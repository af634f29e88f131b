import { STUCK_CALLERS, type RefusedKey } from '../engine/queue/give-ups.js';
import { LONG_MS, type LockRow } from './lock-table.js';

/** What the callers that gave up in one process say about the locks. */
export interface Contention {
  /** The keys of the locks that may be stuck. */
  readonly stuck: readonly string[];
  /** A few other keys on which callers gave up in the last ten minutes, the latest first. */
  readonly givenUp: readonly GivenUp[];
}

export interface GivenUp {
  readonly key: string;
  /** When its last caller gave up, in milliseconds since the epoch. */
  readonly at: number;
}

const MAX_GIVEN_UP = 3;

/** @param locks - all locks that were read from Redis, whatever the filter is. */
export function contentionOf(refused: readonly RefusedKey[], locks: readonly LockRow[]): Contention {
  const byKey = new Map(refused.map((each) => [each.key, each]));
  const stuck = new Set(locks.filter((lock) => mayBeStuck(lock, byKey.get(lock.key))).map(({ key }) => key));
  const latest = refused.filter(({ key, mayBeLimit }) => !mayBeLimit && !stuck.has(key)).slice(0, MAX_GIVEN_UP);

  return {
    stuck: [...stuck],
    givenUp: latest.map(({ key, agoMs: [lastAgoMs = 0] }) => ({ key, at: Math.round(Date.now() - lastAgoMs) })),
  };
}

/** Whether one holder has had the lock for long, and enough callers have given up during that time. */
function mayBeStuck({ permits, isReleased, isHeldLonger, heldMs }: LockRow, refused: RefusedKey | undefined): boolean {
  // Redis does not say whether the holders of permits still work, or only `minHold` keeps them.
  if (refused === undefined || permits !== 1 || isReleased) return false;

  // Redis does not know since when another program has held a key.
  const knownMs = isHeldLonger ? refused.refusedMs : heldMs;
  return knownMs > LONG_MS && refused.agoMs.filter((ms) => ms < knownMs).length >= STUCK_CALLERS;
}
