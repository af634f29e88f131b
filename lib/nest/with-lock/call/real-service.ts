// The decorators use the internals of their service and of its locks, so they refuse mocks of both.
import { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';
import { LockHandle } from '../../../locks/engine/holder/lock-handle.js';
import { LockEngine } from '../../../locks/engine/lock-engine.js';
import type { RedisLockService } from '../../service/redis-lock.service.js';
import { decoratorOf, type LockedMethod } from '../method/locked-method.js';

/** @throws {RedisLockOptionsError} if the service is a mock, or comes from another copy of this package. */
export function requireRealService(method: LockedMethod, service: Partial<RedisLockService>): RedisLockService {
  if (service.internals?.engine instanceof LockEngine) return service as RedisLockService;
  throw mockError(method);
}

/** @throws {RedisLockOptionsError} if a stub of `acquire()` has made up the lock. The method would run unlocked. */
export function requireRealLock(method: LockedMethod, lock: unknown): LockHandle {
  if (lock instanceof LockHandle) return lock;
  throw mockError(method);
}

function mockError(method: LockedMethod): RedisLockOptionsError {
  const message =
    `${decoratorOf(method)} on ${method.target} got a lock service that it cannot use. ` +
    'Do not mock RedisLockService: use RedisLockTestingModule or useLocksInMemory() from nestjs-redis-lock/testing, ' +
    'with passThrough if locks do not matter. If a tool mocks every dependency, see docs/testing.md. ' +
    'If it is not a mock, check that npm ls nestjs-redis-lock shows one copy.';
  return new RedisLockOptionsError({ option: 'RedisLockService', message });
}
