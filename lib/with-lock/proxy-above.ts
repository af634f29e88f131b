/*
 * Another decorator may wrap a locked method in a Proxy, and copy no metadata. That Proxy still has to show the guards,
 * routes and schedules below the lock. Apps rely on that, and a lost guard lets everybody in.
 *
 * A Proxy has the prototype of its target, and `Reflect.getMetadata()` searches the prototype chain. So the metadata is
 * inherited while the class is being defined, and decorators further up can extend or copy it. After that, the method
 * needs its usual prototype (../nest/replacement.ts), and the Proxy gets a copy. The start of the app would be too late
 * for that copy: Nest ignores a guard whose class it has not found in its first scan.
 */
import { types } from 'node:util';
import type { ModulesContainer } from '@nestjs/core';
import { inMicrotask } from '../engine/time/real-time.js';
import { findMethod, prototypesOf, singletonsOf } from '../nest/discovery.js';
import { interceptorsOf, setInterceptors } from '../nest/nest-metadata.js';
import type { PrototypeTrap } from '../nest/replacement.js';
import { WithLockInterceptor } from './handler/with-lock.interceptor.js';
import { isLocked, LOCKED_METHODS, lockedMethodsOfClass, type LockedMethod } from './locked-method.js';

/** Creates the trap through which the lock's proxy passes on the metadata below it. `owner` defines the method. */
export function inheritDuringDefinition(owner: object, { original, propertyKey }: LockedMethod): PrototypeTrap {
  const parent = withoutLocks(original);
  let isDefined = false;

  // All decorators of a class run synchronously.
  inMicrotask(() => {
    const outermost = findMethod(owner, propertyKey);
    if (outermost !== undefined) copyMissingMetadata(outermost, outermost);
    isDefined = true;
  });

  // A Proxy must report the true prototype of a frozen function.
  return (method) => (isDefined || !Object.isExtensible(method) ? Reflect.getPrototypeOf(method) : parent);
}

/** A constructor may put a Proxy on its instance. Nest then takes the route from the class, but the guards from there. */
export function completeProxiesOfInstances(modules: ModulesContainer): void {
  for (const instance of singletonsOf(modules)) {
    const prototypes = prototypesOf(instance);

    for (const { propertyKey } of prototypes.flatMap(lockedMethodsOfClass)) {
      const own: unknown = Reflect.getOwnPropertyDescriptor(instance, propertyKey)?.value;
      const ofClass = findMethod(prototypes[0] as object, propertyKey);
      if (types.isProxy(own) && ofClass !== undefined) copyMissingMetadata(withoutLocks(ofClass), own as object);
    }
  }
}

/**
 * An object that inherits the metadata of a method, except that of its locks. If Nest saw those, the Proxy would get
 * the hidden argument of handler/carrier.ts, which it may not expect.
 */
function withoutLocks(method: object): object {
  const heir = Object.create(method) as object;
  if (!isLocked(method)) return heir;

  const others = interceptorsOf(method).filter((each) => each !== WithLockInterceptor);
  setInterceptors(heir, others);
  Reflect.defineMetadata(LOCKED_METHODS, [], heir);
  return heir;
}

/** Copies own and inherited metadata. What `target` has of its own stays. */
function copyMissingMetadata(source: object, target: object): void {
  for (const key of Reflect.getMetadataKeys(source) as unknown[]) {
    if (!Reflect.hasOwnMetadata(key, target)) Reflect.defineMetadata(key, Reflect.getMetadata(key, source), target);
  }
}
