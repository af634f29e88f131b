/*
 * Keeps a method's metadata visible when a decorator above `@WithLock()` wraps it in a Proxy and copies no metadata.
 * Nest must still find the guards, routes and schedules that were declared below the lock, because a
 * lost guard would leave the route unprotected.
 *
 * A Proxy reports its target's prototype, and `Reflect.getMetadata()` searches the prototype chain. That allows two
 * steps:
 *
 * 1. While the class is being defined, our proxy reports a temporary prototype that holds the metadata. The other Proxy
 *    inherits the metadata from there, and decorators further up can extend or copy it.
 * 2. A microtask later, the other Proxy gets its own copy, and the usual prototype is restored
 *    (../framework/reflection/replacement.ts explains why). Copying at app startup would be too late: Nest ignores a
 *    guard whose class it did not find in its first scan.
 */
import { types } from 'node:util';
import type { ModulesContainer } from '@nestjs/core';
import { inMicrotask } from '../../util/time/real-time.js';
import { watchScopedInstances } from '../framework/patches/scoped-instances.js';
import { findMethod, prototypesOf, singletonsOf } from '../framework/reflection/discovery.js';
import { interceptorsOf, setInterceptors } from '../framework/reflection/nest-metadata.js';
import { replacementOf, type ApplyTrap, type Method, type PrototypeTrap } from '../framework/reflection/replacement.js';
import { WithLockInterceptor } from './handler/with-lock.interceptor.js';
import {
  isLocked,
  LOCKED_METHODS,
  lockedMethodsOf,
  lockedMethodsOfClass,
  type LockedMethod,
} from './method/locked-method.js';

/**
 * A dummy metadata key that we put on the method, to learn how another decorator copies metadata to its wrapper. If the
 * key turns up in the wrapper's own metadata, the decorator copies everything. A decorator that only copies missing
 * keys skips this key, because the wrapper already inherits it.
 *
 * This key tests the copying of string keys. Our `LOCKED_METHODS` key serves as the test for symbol keys.
 */
const COPY_MARK = 'nestjs-redis-lock:copy-mark';

/** The temporary prototypes that hold the metadata of locked methods while their class is being defined. */
const parents = new WeakSet<object>();

/**
 * Creates the proxy for a locked method. If another decorator wraps it in a Proxy of its own, that Proxy still exposes
 * the method's metadata, such as its guards.
 *
 * @param owner - the prototype that defines the method.
 */
export function transparentReplacementOf(owner: object, method: LockedMethod, apply: ApplyTrap): Method {
  const parent = copyWithoutLocks(method.original, Object.create(usualPrototypeOf(method.original)) as object);
  parents.add(parent);
  let isDefined = false;

  // Our proxy has its own metadata, and also inherits a copy from `parent`. If another decorator deletes a key from the
  // proxy, delete it from `parent` too. Otherwise lookups would still find it.
  const keysAtStart = Reflect.getMetadataKeys(method.original) as unknown[];
  const removeDeleted = (): void => {
    const deleted = keysAtStart.filter((key) => !Reflect.hasOwnMetadata(key, replacement));
    for (const key of deleted) Reflect.deleteMetadata(key, parent);
  };

  // reflect-metadata has no hook for deleted keys. But a lookup triggers this trap just before it reads inherited
  // metadata, so the trap can still remove those keys from `parent` in time.
  const getPrototypeOf: PrototypeTrap = (original) => {
    // A Proxy must report the true prototype of a frozen function.
    if (isDefined || !Object.isExtensible(original)) return Reflect.getPrototypeOf(original);

    removeDeleted();
    return parent;
  };
  const replacement = replacementOf(method.original as Method, { apply, getPrototypeOf });
  for (const each of [replacement, parent]) Reflect.defineMetadata(COPY_MARK, true, each);

  // Decorators run synchronously, so by this microtask all of them have been applied.
  inMicrotask(() => {
    const outermost = findMethod(owner, method.propertyKey);
    if (outermost !== undefined && Reflect.getPrototypeOf(outermost) === parent) {
      // Refresh our copy of the metadata. A decorator below `@WithLock()` may have added more since the first copy.
      copyWithoutLocks(method.original, parent);
      removeDeleted();

      // The outermost wrapper is about to lose the prototype from which it inherits metadata, so copy the keys that it
      // lacks. Its decorator may have copied none of them, or only some. If that decorator copied all keys, add
      // nothing: a key that is missing now was deleted on purpose.
      const hasCopied = lockedMethodsOf(outermost).includes(method);
      const hasCopiedAll = hasCopied && Reflect.hasOwnMetadata(COPY_MARK, outermost);
      if (!hasCopiedAll) copyMissingMetadata(hasCopied ? replacement : parent, outermost);
      // A wrapper that is a plain function may have copied our temporary prototype. Give it the usual one.
      Reflect.setPrototypeOf(outermost, Reflect.getPrototypeOf(method.original));
    }
    isDefined = true;
  });
  return replacement;
}

/** Returns the method's real prototype, skipping the temporary one that a lower `@WithLock()` may have given it. */
function usualPrototypeOf(method: object): object | null {
  const prototype = Reflect.getPrototypeOf(method);
  return prototype !== null && parents.has(prototype) ? Reflect.getPrototypeOf(prototype) : prototype;
}

/**
 * Copies metadata to locked methods that a constructor has bound (`this.pay = this.pay.bind(this)`) or wrapped in a
 * Proxy. Nest reads the route from the class but the guards from the instance's function, so the guards would be lost.
 * Call this once the singletons exist.
 */
export function completeMethodsOfInstances(modules: ModulesContainer): void {
  for (const instance of singletonsOf(modules)) metadataCopierFor(prototypesOf(instance))?.(instance);
  watchScopedInstances(modules, (prototype) => metadataCopierFor([prototype, ...prototypesOf(prototype)]));
}

/**
 * Returns a function to call on each instance of a class. If the instance has its own bound or proxied version of a
 * locked method, the function copies the method's metadata to it. Returns `undefined` for a class without locks.
 *
 * Performance: for a request-scoped class, the function runs on every request, several times for each provider that
 * injects the class. So it reuses one list of locked methods, and skips the versions that it has already handled.
 */
function metadataCopierFor(prototypes: readonly object[]): ((instance: object) => void) | undefined {
  const propertyKeys = prototypes.flatMap(lockedMethodsOfClass).map(({ propertyKey }) => propertyKey);
  if (propertyKeys.length === 0) return undefined;

  const completed = new WeakSet<Method>();
  return (instance) => {
    for (const propertyKey of propertyKeys) {
      const own: unknown = Reflect.getOwnPropertyDescriptor(instance, propertyKey)?.value;
      if (own === undefined) continue;

      // A tracing library may wrap the instance in a Proxy, so that `called` is a wrapper around `own`. The wrapper may
      // have been created while `own` still lacked the metadata, so both functions need a copy.
      const called = Reflect.get(instance, propertyKey) as Method;
      if (completed.has(called)) continue;

      const ofClass = findMethod(Reflect.getPrototypeOf(instance) as object, propertyKey);
      if (ofClass === undefined || !isProxyOrBound(own, ofClass)) continue;

      for (const each of new Set([own, called])) copyMissingMetadata(copyWithoutLocks(ofClass, {}), each);
      completed.add(called);
    }
  };
}

function isProxyOrBound(value: unknown, method: Method): value is Method {
  return typeof value === 'function' && (types.isProxy(value) || value.name.endsWith(`bound ${method.name}`));
}

/**
 * Copies a method's metadata to `target`, but leaves out what marks it as locked: its lock list and our interceptor.
 *
 * The copy may end up on another library's Proxy. If that Proxy looked locked, we would pass it an extra argument that
 * identifies the request (handler/carrier.ts). The library may not expect that argument.
 */
function copyWithoutLocks(method: object, target: object): object {
  for (const key of Reflect.getMetadataKeys(method) as unknown[]) {
    Reflect.defineMetadata(key, Reflect.getMetadata(key, method), target);
  }
  if (!isLocked(method)) return target;

  const others = interceptorsOf(method).filter((each) => each !== WithLockInterceptor);
  setInterceptors(target, others);
  Reflect.defineMetadata(LOCKED_METHODS, [], target);
  return target;
}

/** Copies the own and inherited metadata of `source`, without overwriting any own metadata of `target`. */
function copyMissingMetadata(source: object, target: object): void {
  for (const key of Reflect.getMetadataKeys(source) as unknown[]) {
    if (!Reflect.hasOwnMetadata(key, target)) Reflect.defineMetadata(key, Reflect.getMetadata(key, source), target);
  }
}
