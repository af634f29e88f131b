import type { InjectionToken } from '@nestjs/common';
import { RedisLockService } from './redis-lock.service.js';

/**
 * Returns the injection token of a lock service, for tests and factories.
 *
 * @example
 * ```ts
 * import { getRedisLockToken } from 'nestjs-redis-lock';
 *
 * const app = await NestFactory.createApplicationContext(AppModule);
 * const locks = app.get(getRedisLockToken('stock'));
 * ```
 *
 * @param name - the module's `name` option. Default: the unnamed service.
 * @publicApi
 */
export function getRedisLockToken(name?: string): InjectionToken<RedisLockService> {
  return name === undefined ? RedisLockService : `RedisLockService(${name})`;
}
