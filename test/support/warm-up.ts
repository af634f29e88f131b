import type { RedisLockService } from 'nestjs-redis-lock';
import { WARM_UP } from './timeouts.mjs';

/** Connects, and loads the scripts of a lock, so the test does not have to wait for either. */
export const warmUp = (locks: RedisLockService, key = 'warm'): Promise<void> =>
  locks.withLock(key, WARM_UP, (lock) => lock.extend());
