/*
 * Finds the classes, instances and methods of an app, and replaces methods.
 *
 * `ModulesContainer` is exported by Nest, but its `Module` and `InstanceWrapper` objects are internal. Checked against
 * Nest 10.0, 10.4, 11.2 and 12.5, which `test/package` runs.
 */
import type { Type } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';

export type Method = (...args: any[]) => unknown;

/** Maps each replacement to the method that it replaces. */
const originals = new WeakMap<object, object>();

/**
 * Creates a function that replaces a method, and keeps its name, length, other properties and metadata. The method
 * poses as the prototype of the replacement, because `Reflect.getMetadata()` searches the prototype chain.
 */
export function replacementOf<T extends Method>(method: T, apply: NonNullable<ProxyHandler<T>['apply']>): T {
  const replacement = new Proxy(method, { apply, getPrototypeOf: () => method });
  originals.set(replacement, method);
  return replacement;
}

/** Returns `undefined` unless `replacementOf()` created the function. */
export function originalOf(replacement: object): object | undefined {
  return originals.get(replacement);
}

/** Returns a provider of Nest's core module, such as `ApplicationConfig`, or `undefined` if it does not exist yet. */
export function getCoreProvider<T>(modules: ModulesContainer, type: Type<T>): T | undefined {
  const [module] = modules.values();
  return (module?.providers.get(type)?.instance as T | null | undefined) ?? undefined;
}

/** The classes of all controllers and providers, without those that a factory made. */
export function* classesOf(modules: ModulesContainer): Iterable<Type> {
  for (const { controllers, providers } of modules.values()) {
    for (const { metatype, isNotMetatype } of [...controllers.values(), ...providers.values()]) {
      if (!isNotMetatype && typeof metatype === 'function') yield metatype as Type;
    }
  }
}

/** A method, with the prototype that defines it. */
export type ClassMethod = readonly [owner: object, key: string | symbol, method: Method];

/** The own and inherited methods of the app's classes, except those of `Object`. */
export function* methodsOf(modules: ModulesContainer): Iterable<ClassMethod> {
  for (const type of classesOf(modules)) {
    // An arrow function can be a provider too, and has no prototype.
    let owner = type.prototype as object | null | undefined;
    for (; owner && owner !== Object.prototype; owner = Object.getPrototypeOf(owner) as object | null) {
      yield* ownMethodsOf(owner);
    }
  }
}

function* ownMethodsOf(owner: object): Iterable<ClassMethod> {
  for (const key of Reflect.ownKeys(owner)) {
    // Reading the property could call a getter.
    const method: unknown = Reflect.getOwnPropertyDescriptor(owner, key)?.value;
    if (typeof method === 'function') yield [owner, key, method as Method];
  }
}

/** Replaces a method of a class, and returns the replacement. */
export function replaceMethod([owner, key, method]: ClassMethod, apply: Parameters<typeof replacementOf>[1]): object {
  const value = replacementOf(method, apply);
  Reflect.defineProperty(owner, key, { ...Reflect.getOwnPropertyDescriptor(owner, key), value });
  return value;
}
