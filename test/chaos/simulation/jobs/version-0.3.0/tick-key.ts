import type { LockEngine } from '../../../../../lib/engine/lock-engine.js';
import type { LockHandle } from '../../../../../lib/engine/lock/lock-handle.js';
import { LockBackendError } from '../../../../../lib/errors/lock-backend.error.js';
import { LockNotAcquiredError } from '../../../../../lib/errors/lock-not-acquired.error.js';
import { DEFAULT_OPTIONS } from '../../../../../lib/options/lock-options.js';
import { fitKey } from '../../../../../lib/options/fit-key.js';
import type { Job, Tick } from './job.js';

/** A timer is never exact, and Redis has a clock of its own. So a smaller `minHold` would drop ordinary ticks. */
const MIN_CLOCK_TOLERANCE_MS = 1_000;

/** The metadata of a tick's key. Version 0.2.0 writes none of its own. */
const TICK_METADATA = /^tick (-?\d+)$/u;

/** Who has the key of a tick. */
export type TickClaim =
  | { readonly holder: 'this replica'; readonly lock: LockHandle }
  /** `due` differs from this replica's for a timer. */
  | { readonly holder: 'another replica'; readonly due: number }
  /** It keeps no record of its runs. */
  | { readonly holder: 'an old replica' };

/** How far a tick with a due time may be from the clock of any replica, or from that of Redis. */
export function clockToleranceOf({ minHold }: Job): number {
  return Math.max(minHold, MIN_CLOCK_TOLERANCE_MS);
}

/**
 * Tries once to take the key of a tick, which makes this replica responsible for it. The key stays taken until the
 * clocks of all replicas have passed the tick. A timer has one key for all of its ticks, which is free again shortly
 * before the next one.
 *
 * @throws what `LockEngine.acquire()` throws, except for a key that is taken.
 */
export async function claimTick(engine: LockEngine, job: Job, tick: Tick): Promise<TickClaim> {
  const isTimer = tick.kind === 'timer';
  const key = isTimer ? fitKey(`${job.name}@timer`) : keyOfTick(job, tick.due);
  const minHold = isTimer ? job.minHold : clockToleranceOf(job);
  const { ttl, label, target, release, signal } = job.lock;

  try {
    const lock = await engine.acquire([key], {
      ...DEFAULT_OPTIONS,
      // A key that is held during the run has to outlast a crash.
      ttl: isTimer ? ttl : Math.max(ttl, minHold),
      wait: 0,
      minHold,
      reentry: 'wait',
      metadata: `tick ${tick.due}`,
      label,
      target,
      release,
      signal,
    });
    return { holder: 'this replica', lock };
  } catch (error) {
    if (!(error instanceof LockNotAcquiredError)) throw error;
  }

  const holder = await engine.inspect(key);
  // The holder has withdrawn, because it got no reply in time. This counts as a failure, so the caller tries again.
  if (holder === null) {
    throw new LockBackendError(`Could not claim "${key}": Redis has not settled who has it.`, { key });
  }

  const due = TICK_METADATA.exec(holder.metadata ?? '')?.[1];
  return due === undefined ? { holder: 'an old replica' } : { holder: 'another replica', due: Number(due) };
}

/** Whether a replica that keeps no record has claimed the tick. That can only be seen until its key expires. */
export async function isClaimedByOldReplica(engine: LockEngine, job: Job, due: number): Promise<boolean> {
  const holder = await engine.inspect(keyOfTick(job, due)).catch(() => null);
  return holder !== null && !TICK_METADATA.test(holder.metadata ?? '');
}

function keyOfTick({ name }: Job, due: number): string {
  return fitKey(`${name}@${new Date(due).toISOString()}`);
}
