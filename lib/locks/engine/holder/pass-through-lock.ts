import { DEFAULT_TTL_MS } from '../../../api/constants.js';
import { steadyNow, type Clock } from '../../../util/time/clock.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import { NO_MONITOR } from '../context/lock-monitor.interface.js';
import type { HeldLease } from '../lease/lease.interface.js';
import { HeldLock } from './held-lock.js';
import type { HoldOptions } from './hold-options.interface.js';
import type { HoldStart } from './hold-timer.js';
import { LockHandle } from './lock-handle.js';

const OPTIONS: HoldOptions = { ttl: DEFAULT_TTL_MS, minHold: 0, release: 'confirmed' };

let lastFencingToken = 0;

/** A lock for tests that do not care about locking. It is never lost, and does not exclude other callers. */
export function passThroughLock(context: EngineContext, key: string): LockHandle {
  const { clock } = context;

  lastFencingToken += 1;
  const start: HoldStart = {
    requestedAt: steadyNow(clock),
    heldAt: clock.now(),
    fencingToken: lastFencingToken,
    handOver: 'local',
  };

  const lock = new HeldLock({ ...context, monitor: NO_MONITOR }, endlessLease(clock, key), OPTIONS, start);
  return new LockHandle(lock, OPTIONS);
}

/** Creates a fake lease that never expires and sends no commands. */
function endlessLease(clock: Clock, key: string): HeldLease {
  const value = 'stand-in';
  const ttl = DEFAULT_TTL_MS;

  return {
    key,
    value,
    ttl,
    longestTtl: ttl,
    validUntil: Number.MAX_SAFE_INTEGER / 2,
    lastToken: undefined,
    wasLost: false,
    renewalsInFlight: undefined,
    isHeldAt: () => true,
    addHolder: () => undefined,
    hasHolder: () => true,
    tryHandOver: () => true,
    raiseToken: () => undefined,
    renew: () => Promise.resolve(),
    setTtl: () => Promise.resolve(),
    expireIn: () => Promise.resolve(),
    stopRenewalFor: () => undefined,
    resumeRenewal: () => undefined,
    release: () => Promise.resolve('released'),
    detach: () => undefined,
    toCleanupTask: (keepFor) => ({ key, value, ttl, keepUntil: steadyNow(clock) + keepFor }),
  };
}
