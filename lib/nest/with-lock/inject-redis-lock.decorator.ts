import { Inject } from '@nestjs/common';
import { getRedisLockToken } from '../service/redis-lock.tokens.js';

/**
 * Injects the lock service of a named module. For an unnamed module, the `RedisLockService` type is enough.
 *
 * @example
 * ```ts
 * import { InjectRedisLock, RedisLockService } from 'nestjs-redis-lock';
 *
 * // Registered with RedisLockModule.forRoot({ name: 'stock' })
 * constructor(@InjectRedisLock('stock') readonly locks: RedisLockService) {}
 * ```
 *
 * @param name - the module's `name` option.
 * @publicApi
 */
export function InjectRedisLock(name?: string): ParameterDecorator & PropertyDecorator {
  return Inject(getRedisLockToken(name));
}
