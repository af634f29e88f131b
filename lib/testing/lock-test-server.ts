import { plainClock } from '../engine/time/clock.js';
import { only } from '../options/lock-options.js';
import { MemorySpace } from '../stores/memory-space.js';

/**
 * Stands in for one Redis that several apps of a test share, as replicas do. Pass the same server to each of them, as
 * the option `server` of `RedisLockTestingModule.forRoot()` or `useLocksInMemory()`. It needs no start and no end.
 *
 * @publicApi
 */
export class LockTestServer {
  /** @internal */
  readonly space = new MemorySpace(plainClock);
}

/** @internal */
export const serverRule = only((value) => value instanceof LockTestServer, 'pass a new LockTestServer()');
