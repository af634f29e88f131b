import type { RedisLockService } from 'nestjs-redis-lock';
import { WARM_UP } from './timeouts.mjs';

/** Acquires and extends a lock once, so that the test does not have to wait for the connection or script loading. */
export const warmUp = (locks: RedisLockService, key = 'warm'): Promise<void> =>
  locks.withLock(key, WARM_UP, (lock) => lock.extend());
