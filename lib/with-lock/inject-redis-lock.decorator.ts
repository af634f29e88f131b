import { Inject } from '@nestjs/common';
import { getRedisLockToken } from '../service/redis-lock.tokens.js';

/**
 * Injects the lock service of a named module. For a module without a name, the type `RedisLockService` is enough.
 *
 * @example
 * ```ts
 * import { InjectRedisLock, RedisLockService } from 'nestjs-redis-lock';
 *
 * // Registered with RedisLockModule.forRoot({ name: 'stock' })
 * constructor(@InjectRedisLock('stock') readonly locks: RedisLockService) {}
 * ```
 *
 * @param name - the `name` option of the module.
 * @publicApi
 */
export function InjectRedisLock(name?: string): ParameterDecorator & PropertyDecorator {
  return Inject(getRedisLockToken(name));
}
