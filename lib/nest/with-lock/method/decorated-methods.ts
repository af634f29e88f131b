import type { ModulesContainer } from '@nestjs/core';
import { isOverridden, methodHostsOf } from '../../framework/reflection/discovery.js';
import { transportsOf } from '../../framework/transports/transports.js';
import { lockedMethodsOf, lockedMethodsOfClass, type LockedMethod } from './locked-method.js';

/** One `@WithLock()`, as found on a controller or provider of the app. */
export interface DecoratedMethod {
  readonly method: LockedMethod;
  /**
   * The function that callers actually reach. Usually this is the method with all its decorators applied. With ts-rest
   * or oRPC, it can be a route handler generated from the method.
   *
   * If a decorator has replaced the method with something other than a function, this is an empty object.
   */
  readonly called: object;
  /** The prototype that defines the method. */
  readonly owner: object;
  /**
   * The controller or provider on which the method was found: its prototype, or its instance if a factory created it.
   * For an inherited method, this is the subclass, not the base class that defines the method.
   */
  readonly object: object;
}

/** Yields each lock decorator on the app's controllers and providers. Includes inherited methods, unless overridden. */
export function* decoratedMethods(modules: ModulesContainer): Iterable<DecoratedMethod> {
  for (const object of methodHostsOf(modules)) yield* methodsOfObject(object);
}

function* methodsOfObject(object: object): Iterable<DecoratedMethod> {
  for (let owner: object | null = object; owner !== null; owner = Object.getPrototypeOf(owner) as object | null) {
    const methods = lockedMethodsOfClass(owner);
    if (methods.length === 0) continue;

    const generated = generatedHandlersOf(owner);
    for (const method of methods) {
      if (isOverridden(object, owner, method.propertyKey)) continue;

      for (const value of generated.get(method) ?? [ownValueOf(owner, method.propertyKey)]) {
        yield { method, called: typeof value === 'function' ? value : {}, owner, object };
      }
    }
  }
}

/** The route handlers that a ts-rest or oRPC decorator has generated from a method. Nest calls them in its place. */
function generatedHandlersOf(owner: object): ReadonlyMap<LockedMethod, readonly object[]> {
  const generated = new Map<LockedMethod, object[]>();

  for (const name of Object.getOwnPropertyNames(owner)) {
    const handler = ownValueOf(owner, name);
    if (!isHandler(handler)) continue;

    for (const method of lockedMethodsOf(handler).filter(({ propertyKey }) => propertyKey !== name)) {
      generated.getOrInsert(method, []).push(handler);
    }
  }
  return generated;
}

/** Reading the property directly would run the app's getters. */
function ownValueOf(owner: object, key: string | symbol): unknown {
  return Reflect.getOwnPropertyDescriptor(owner, key)?.value;
}

export function isHandler(value: unknown): value is object {
  return typeof value === 'function' && transportsOf(value).length > 0;
}
