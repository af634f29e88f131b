import type { Type } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';

export type Method = (...args: any[]) => unknown;

/** The method that each replacement stands for. */
const originals = new WeakMap<object, object>();

/**
 * Makes a function that replaces a method. It has the method's name, length and all other properties, and its metadata:
 * Reflect also looks for that on the prototype of a function.
 */
export function replacementOf<T extends Method>(method: T, apply: NonNullable<ProxyHandler<T>['apply']>): T {
  const replacement = new Proxy(method, { apply, getPrototypeOf: () => method });
  originals.set(replacement, method);
  return replacement;
}

/** The method that this function replaces, if it is a replacement. */
export function originalOf(replacement: object): object | undefined {
  return originals.get(replacement);
}

/** A provider that Nest puts into each module; `undefined` if it has not made it. */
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

/** A method on the prototype that has it. */
export type ClassMethod = readonly [owner: object, key: string | symbol, method: Method];

/** The methods that the classes of the app have and inherit, without those of all objects. */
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
