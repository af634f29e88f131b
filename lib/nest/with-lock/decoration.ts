// What `@WithLock()` and `@OnOneReplica()` do to a method when its class is defined.
// The header of with-lock.decorator.ts shows how the proxy and the interceptor work together.
import { Inject, UseInterceptors } from '@nestjs/common';
import { MAX_LABEL_LENGTH } from '../../api/constants.js';
import { printValue } from '../../api/errors/print-value.js';
import { RedisLockOptionsError } from '../../api/errors/redis-lock-options.error.js';
import type { WithLockOptions } from '../../api/interfaces/with-lock-options.interface.js';
import { freezeChecked } from '../../locks/options/lock-options.js';
import { withoutUndefined } from '../../locks/options/option-rules.js';
import { parameterCountOf } from '../framework/reflection/nest-metadata.js';
import { getRedisLockToken } from '../service/redis-lock.tokens.js';
import { lockFiller } from './current-lock.decorator.js';
import { WithLockInterceptor } from './handler/with-lock.interceptor.js';
import type { KeySource } from './key/key-template.js';
import { lockProxy, type ProxyHooks } from './lock-proxy.js';
import { addLockedMethod, isLocked, lockedMethodsOfClass, type LockedMethod } from './method/locked-method.js';

const DEFAULT_POLICY = { onBusy: 'throw', onBackendError: 'throw', onLost: 'continue', until: 'complete' } as const;

/** Describes one use of a method decorator: the decorator's name, and the method that it is applied to. */
export interface DecoratorTarget {
  /** The name of the decorator, for errors. */
  readonly decorator: string;
  readonly target: object;
  readonly propertyKey: string | symbol;
  readonly descriptor: PropertyDescriptor;
  /**
   * The method's name in the source code, under which its parameter metadata is stored. Usually this is `propertyKey`.
   * But ts-rest or oRPC may generate a handler `pay_create` from a method `pay`. For that handler, this is `pay`.
   */
  readonly declaredAs: string | symbol;
}

/**
 * Builds the `LockedMethod` for one decorator from validated options. It also adds a hidden property to the class, into
 * which Nest injects the lock service.
 */
export function describeLock(
  { decorator, target: prototype, propertyKey, descriptor, declaredAs }: DecoratorTarget,
  keys: KeySource,
  options: WithLockOptions,
): LockedMethod {
  const name = nameOf(prototype, propertyKey);
  // An explicit `undefined` must not override a default.
  const policy = { ...DEFAULT_POLICY, ...withoutUndefined(options) };

  // If the app has not imported the lock module, Nest's "can't resolve dependencies" error prints the name of this
  // property. So the name tells the user how to fix the error.
  const serviceProperty = Symbol(`${decorator} on ${name}: ${adviceToImport(policy.name)}`);
  Inject(getRedisLockToken(policy.name))(prototype, serviceProperty);

  return {
    target: name,
    propertyKey,
    site: lockedMethodsOfClass(prototype).find((other) => other.propertyKey === propertyKey)?.site ?? {},
    original: descriptor.value as object,
    parameterCount: parameterCountOf(prototype, declaredAs, descriptor.value as () => unknown),
    serviceProperty,
    keys,
    policy,
    lockOptions: freezeChecked({
      ...policy,
      // `RedisLockService` uses this option to tell a decorator's calls from the app's own.
      target: name,
      // `'reject'` must know whether the lock was held to the end, so it waits for Redis to confirm the release.
      ...(policy.onLost === 'reject' ? { release: 'confirmed' } : {}),
      label: policy.label ?? (keys.text ?? name).slice(0, MAX_LABEL_LENGTH),
    }),
  };
}

/** Replaces the method with the proxy, and adds the interceptor. */
export function replaceWithLocked(
  decorated: DecoratorTarget,
  method: LockedMethod,
  hooks: ProxyHooks,
): PropertyDescriptor {
  const { target, propertyKey, descriptor, declaredAs } = decorated;
  const proxy = lockProxy(target, method, lockFiller(target, declaredAs), hooks);

  // One interceptor handles all `@WithLock()` decorators on a method, so only the first one applied adds it.
  const needsInterceptor = !isLocked(method.original);
  addLockedMethod(target, proxy, method);
  descriptor.value = proxy;
  // Install the proxy now: decorators above this one may read the method from the prototype, not from the descriptor.
  Object.defineProperty(target, propertyKey, descriptor);

  if (needsInterceptor) UseInterceptors(WithLockInterceptor)(target, propertyKey, descriptor);
  return descriptor;
}

/** Returns `Class.method` for messages, or just `Class` if the decorator was put on a class. */
export function nameOf(target: object, propertyKey: string | symbol | undefined): string {
  const owner = typeof target === 'function' ? target : target.constructor;
  // A standard (TC39) decorator receives a context object with the name instead of the key.
  const { name = propertyKey } = (propertyKey ?? {}) as { readonly name?: string | symbol };
  return name === undefined ? owner.name : `${owner.name}.${String(name)}`;
}

/**
 * Returns the decorated method, after checking that it can be locked.
 *
 * @throws {RedisLockOptionsError} if it is not an instance method, or if it is a synchronous generator, whose callers
 *   cannot wait for a lock.
 */
export function requireLockableMethod({
  decorator,
  target,
  propertyKey,
  descriptor,
}: DecoratorTarget): (...args: any[]) => unknown {
  const method = (descriptor as PropertyDescriptor | undefined)?.value as unknown;
  const isInstanceMethod = typeof target === 'object' && typeof method === 'function';
  if (isInstanceMethod && kindOf(method) !== 'GeneratorFunction') return method as (...args: any[]) => unknown;

  const message =
    `${decorator} cannot lock ${nameOf(target, propertyKey)}. ` +
    'Put it on an instance method that returns a promise, an Observable or a stream: ' +
    'not on a class, a property, an accessor, a parameter, a static method or a generator without "async". ' +
    `Nest's decorators also need "experimentalDecorators": true in tsconfig.json.`;
  throw new RedisLockOptionsError({ option: decorator, message });
}

/** The `Symbol.toStringTag` of a method, such as `AsyncFunction`. A proxy has the tag of its target. */
export function kindOf(original: object): string {
  return String((original as { [Symbol.toStringTag]?: unknown })[Symbol.toStringTag]);
}

/** Only the unnamed service is injected by its class, so only that one has to come from this copy of the package. */
function adviceToImport(serviceName: string | undefined): string {
  const forRoot = serviceName === undefined ? 'forRoot()' : `forRoot({ name: ${printValue(serviceName)} })`;
  const advice = `import RedisLockModule.${forRoot}, or in a unit test RedisLockTestingModule.${forRoot}`;
  return serviceName === undefined ? `${advice}, from the same copy of nestjs-redis-lock as the decorator` : advice;
}
