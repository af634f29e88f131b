import { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';
import { AppLifecycle } from '../../framework/patches/app-lifecycle.js';
import type { RedisLockService } from '../../service/redis-lock.service.js';
import type { LockedMethod } from '../method/locked-method.js';

/**
 * Finds the lock service for an instance that had none injected, for example because a factory created it. Uses the app
 * that provides the instance or, if no app does, the only open app.
 *
 * @throws {RedisLockOptionsError} when there is no service yet, or the instance could belong to several apps. Guessing
 *   is unsafe: a lock in the wrong app's Redis would exclude nobody.
 */
export function findLockService(method: LockedMethod, instance: unknown): RedisLockService {
  if (typeof instance !== 'object' || instance === null) {
    throw moduleError(`${method.target} was called without "this". Call it on its instance.`);
  }

  const apps = appsFor(instance);
  if (apps.length > 1) {
    throw moduleError(
      `${apps.length} apps in this process have a lock service, ` +
        `and the instance on which ${method.target} was called may belong to any of them. ` +
        'Let Nest create the instance, as a provider or controller of a module, ' +
        'and close apps that are no longer used. ' +
        'In a unit test that uses new, keep only one testing module open.',
    );
  }

  const service = apps[0]?.serviceNamed(method.policy.name);
  if (service === undefined) throw noServiceError(method);
  return service;
}

/** The apps to which the instance may belong. */
function appsFor(instance: object): readonly AppLifecycle[] {
  const known = AppLifecycle.all();
  const open = known.filter(({ state }) => state === 'open');
  if (known.length === 1 && open.length === 1) return open;

  const owners = known.filter((app) => app.has(instance));
  const openOwners = owners.filter((owner) => open.includes(owner));
  if (openOwners.length > 0) return openOwners;

  // Any app that owns the instance is closed by now. Return the last owner anyway, so that its lock service rejects the
  // call. An unrelated open app must not grant the lock. Only an instance without an owner may use the open apps.
  return owners.length > 0 ? owners.slice(-1) : open;
}

/** The error for a method whose instance has no lock service, or none yet. */
export function noServiceError({ target, policy: { name } }: LockedMethod): RedisLockOptionsError {
  const options = name === undefined ? '' : `{ name: '${name}' }`;
  const message =
    `${target} has no lock service. ` +
    `Import RedisLockModule.forRoot(${options}) in the root module, let Nest create the instance, ` +
    'and do not call the method in a constructor or a factory. ' +
    'Check that npm ls nestjs-redis-lock shows one copy. ' +
    `In a unit test that uses new, import RedisLockTestingModule from nestjs-redis-lock/testing, and write: ` +
    `const locks = Test.createTestingModule({ imports: [RedisLockTestingModule.forRoot(${options})] }).compile(); ` +
    'beforeAll(() => locks);';
  return moduleError(message);
}

function moduleError(message: string): RedisLockOptionsError {
  return new RedisLockOptionsError({ option: 'RedisLockModule', message });
}
