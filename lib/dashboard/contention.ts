import type { LockEngine } from '../engine/lock-engine.js';
import type { StalledKey } from '../engine/queue/backlogs.js';
import { STUCK_CALLERS, type RefusedKey } from '../engine/queue/give-ups.js';
import { LONG_MS, type LockRow } from './lock-table.js';

/** What the callers of one process say about the locks. */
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
export function contentionOf(engine: LockEngine, locks: readonly LockRow[]): Contention {
  const refused = engine.refusedKeys();
  const byKey = new Map(refused.map((each) => [each.key, each]));
  const stalled = new Map(engine.stalledKeys().map((each) => [each.key, each]));
  const isStuck = (lock: LockRow): boolean =>
    mayBeStuck(lock, byKey.get(lock.key)) || blocksListeners(lock, stalled.get(lock.key));

  const stuck = new Set(locks.filter(isStuck).map(({ key }) => key));
  const latest = refused.filter(({ key, mayBeLimit }) => !mayBeLimit && !stuck.has(key)).slice(0, MAX_GIVEN_UP);

  return {
    stuck: [...stuck],
    givenUp: latest.map(({ key, agoMs: [lastAgoMs = 0] }) => ({ key, at: Math.round(Date.now() - lastAgoMs) })),
  };
}

/** Whether one holder has had the lock for long, and enough listeners wait behind it. */
function blocksListeners({ permits, isReleased, isHeldLonger, heldMs }: LockRow, stalled?: StalledKey): boolean {
  if (stalled === undefined || permits !== 1 || isReleased) return false;
  return (isHeldLonger ? stalled.stalledMs : heldMs) > LONG_MS && stalled.listeners >= STUCK_CALLERS;
}

/** Whether one holder has had the lock for long, and enough callers have given up during that time. */
function mayBeStuck({ permits, isReleased, isHeldLonger, heldMs }: LockRow, refused: RefusedKey | undefined): boolean {
  // Redis does not say whether the holders of permits still work, or only `minHold` keeps them.
  if (refused === undefined || permits !== 1 || isReleased) return false;

  // Redis does not know since when another program has held a key.
  const knownMs = isHeldLonger ? refused.refusedMs : heldMs;
  return knownMs > LONG_MS && refused.agoMs.filter((ms) => ms < knownMs).length >= STUCK_CALLERS;
}
