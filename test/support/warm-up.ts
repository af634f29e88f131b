import type { RedisLockService } from 'nestjs-redis-lock';
import { eventually } from './eventually.js';
import { WARM_UP } from './timeouts.mjs';

/**
 * Connects, and loads the scripts of a lock, so the test does not have to wait for either. On a busy machine, a client
 * may reach its time limits here, so this is repeated until it works.
 */
export const warmUp = (locks: RedisLockService, key = 'warm'): Promise<true> =>
  eventually(async () => {
    await locks.withLock(key, WARM_UP, (lock) => lock.extend());
    return true as const;
  });
