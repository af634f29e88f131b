import type { DynamicModule } from '@nestjs/common';
import { RedisLockModule, type LockOptions } from 'nestjs-redis-lock';

/** Locks in Redis, or in memory if there is none. */
export function lockModule(redisUrl = 'memory:', defaults: LockOptions = {}): DynamicModule {
  return RedisLockModule.forRoot({ connection: redisUrl, defaults });
}
