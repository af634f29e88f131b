import { DEFAULT_TTL_MS } from '../../redis-lock.constants.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import type { HeldLease } from '../lease/lease.interface.js';
import { NO_MONITOR } from '../context/lock-monitor.interface.js';
import { steadyNow } from '../time/clock.js';
import { HeldLock } from './held-lock.js';
import { LockHandle } from './lock-handle.js';

let lastToken = 0;

/** A lock for tests that do not care about locks. It is never lost, and does not exclude other callers. */
export function passThroughLock(context: EngineContext, key: string): LockHandle {
  const lease: HeldLease = {
    key,
    value: 'stand-in',
    ttl: DEFAULT_TTL_MS,
    longestTtl: DEFAULT_TTL_MS,
    renewals: undefined,
    validUntil: Number.MAX_SAFE_INTEGER / 2,
    addHolder: () => undefined,
    hasHolder: () => true,
    toCleanupTask: (keepFor) => ({
      key,
      value: 'stand-in',
      ttl: DEFAULT_TTL_MS,
      keepUntil: steadyNow(context.clock) + keepFor,
    }),
    isHeldAt: () => true,
    renew: () => Promise.resolve(),
    setTtl: () => Promise.resolve(),
    expireIn: () => Promise.resolve(),
    detach: () => undefined,
    stopRenewalFor: () => undefined,
    tryHandOver: () => true,
    release: () => Promise.resolve('released'),
  };
  const terms = { ttl: DEFAULT_TTL_MS, minHold: 0, release: 'confirmed' } as const;
  const { clock } = context;
  const start = {
    requestedAt: steadyNow(clock),
    heldAt: clock.now(),
    fencingToken: (lastToken += 1),
    handOver: 'local',
  } as const;
  return new LockHandle(new HeldLock({ ...context, monitor: NO_MONITOR }, [lease], terms, start), terms);
}
