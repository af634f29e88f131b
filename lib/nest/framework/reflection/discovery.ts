/*
 * Finds the classes, instances and methods of an app, and replaces methods.
 *
 * `ModulesContainer` is exported by Nest, but its `Module` and `InstanceWrapper` objects are internal.
 */
import type { InjectionToken, Type } from '@nestjs/common';
import { ApplicationConfig, ModulesContainer } from '@nestjs/core';
import { replacementOf, type ApplyTrap, type Method } from './replacement.js';

export type Module = NonNullable<ReturnType<ModulesContainer['get']>>;

/** Nest's record of a provider or controller. It has `isNotMetatype` if a value or a factory provides the instance. */
export type InstanceWrapper = NonNullable<ReturnType<Module['providers']['get']>>;

export function coreModuleOf(modules: ModulesContainer): Module | undefined {
  return [...modules.values()].find(({ providers }) => providers.has(ModulesContainer));
}

/** Returns a provider of Nest's core module, such as `ApplicationConfig`, or `undefined` if it does not exist yet. */
export function getCoreProvider<T>(modules: ModulesContainer, type: Type<T>): T | undefined {
  return (coreModuleOf(modules)?.providers.get(type)?.instance as T | null | undefined) ?? undefined;
}

/** Returns the app's `ApplicationConfig`, or `undefined` for a standalone app on Nest 10.0, which has none. */
export function configOf(modules: ModulesContainer): ApplicationConfig | undefined {
  return getCoreProvider(modules, ApplicationConfig);
}

export function providersOf(modules: ModulesContainer): InstanceWrapper[] {
  return [...modules.values()].flatMap(({ providers }) => [...providers.values()]);
}

/** For each module, the names of the classes that are the tokens of its providers. */
export function providerNamesByModule(modules: ModulesContainer): string[][] {
  return [...modules.values()].map(({ providers }) =>
    [...providers.keys()].flatMap((token) => (typeof token === 'function' ? [token.name] : [])),
  );
}

export function controllersAndProvidersOf(modules: ModulesContainer): InstanceWrapper[] {
  return [...modules.values()].flatMap(({ controllers, providers }) => [
    ...controllers.values(),
    ...providers.values(),
  ]);
}

/**
 * Returns the token's instance from the module that both provides and exports it. A module that provides the token
 * without exporting it only has a copy, and is skipped.
 */
export function exportedInstanceOf(modules: ModulesContainer, token: InjectionToken): unknown {
  const owner = [...modules.values()].find(({ providers, exports }) => exports.has(token) && providers.has(token));
  return owner?.providers.get(token)?.instance ?? undefined;
}

/**
 * True if the interceptor class is registered globally or in the provider's module, so that Nest can run it for the
 * provider's handlers.
 */
export function canIntercept(modules: ModulesContainer, provider: object, interceptor: Type): boolean {
  const globals = configOf(modules)?.getGlobalInterceptors() ?? [];
  if (globals.some((each) => each instanceof interceptor)) return true;

  return [...modules.values()]
    .filter(({ injectables }) => injectables.has(interceptor))
    .some(({ providers }) => [...providers.values()].some(({ instance }) => instance === provider));
}

export function hasGlobalInterceptors(modules: ModulesContainer): boolean {
  const config = configOf(modules);
  return [config?.getGlobalInterceptors(), config?.getGlobalRequestInterceptors()].some((list) => list?.length !== 0);
}

export interface ExportedProvider {
  readonly token: InjectionToken;
  /** Whether the provider, or something that it injects, is request-scoped. */
  readonly isRequestScoped: boolean;
}

/** Lists the exports of all modules whose class extends `base`. A token appears once for each module. */
export function exportsOfModules(modules: ModulesContainer, base: Type): ExportedProvider[] {
  const matching = [...modules.values()].filter(({ metatype }) => metatype.prototype instanceof base);

  return matching.flatMap(({ providers, exports }) =>
    [...exports].map((token) => ({ token, isRequestScoped: providers.get(token)?.isDependencyTreeStatic() === false })),
  );
}

/** The instances of all controllers and providers that are not request-scoped. */
export function singletonsOf(modules: ModulesContainer): ReadonlySet<object> {
  const singletons = controllersAndProvidersOf(modules).filter((wrapper) => wrapper.isDependencyTreeStatic());
  return new Set(singletons.map(({ instance }): unknown => instance).filter(isObject));
}

/**
 * Returns the instances of all controllers and providers, including Nest's empty placeholders for those it has not
 * constructed. Unlike `singletonsOf()`, this is safe while Nest is still creating providers, because it avoids
 * `isDependencyTreeStatic()`, which would cache a premature result.
 */
export function instancesOf(modules: ModulesContainer): ReadonlySet<object> {
  const instances = controllersAndProvidersOf(modules).map(({ instance }): unknown => instance);
  return new Set(instances.filter(isObject));
}

type InstanceHost = ReturnType<InstanceWrapper['getInstanceByContextId']>;

/**
 * Calls `listener` each time Nest looks up an instance of a request-scoped controller or provider, before Nest uses it.
 * Until Nest has constructed that instance, it is missing, or is an empty placeholder.
 *
 * @returns false if Nest no longer has the method that this patches.
 */
export function watchLookups(wrapper: InstanceWrapper, listener: (host: InstanceHost) => void): boolean {
  const { getInstanceByContextId } = wrapper as Partial<InstanceWrapper>;
  if (getInstanceByContextId === undefined) return false;

  wrapper.getInstanceByContextId = (...context) => {
    const host = getInstanceByContextId.apply(wrapper, context);
    listener(host);
    return host;
  };
  return true;
}

/** True if `type` is a class whose instances have all these methods. */
export function hasMethods(type: unknown, names: readonly string[]): boolean {
  const prototype = (typeof type === 'function' ? type.prototype : undefined) as Record<string, unknown> | undefined;
  return names.every((name) => typeof prototype?.[name] === 'function');
}

/**
 * True if the value's prototype chain has all these members. No member is read, because the value may be a Proxy that
 * throws, or a mock that fakes every property.
 */
export function inheritsMembers(value: unknown, names: readonly string[]): boolean {
  const prototype = isObject(value) ? Reflect.getPrototypeOf(value) : null;
  return prototype !== null && names.every((name) => name in prototype);
}

/**
 * For each controller and provider, the object on which its methods are found: the prototype of its class, or the
 * instance if a value or a factory provides it.
 */
export function methodHostsOf(modules: ModulesContainer): ReadonlySet<object> {
  const hosts = controllersAndProvidersOf(modules).map(({ metatype, instance, isNotMetatype }): unknown =>
    isNotMetatype ? instance : metatype?.prototype,
  );
  return new Set(hosts.filter(isObject));
}

export function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

/**
 * True if `owner[key]` is shadowed, by `object` itself or by a prototype between `object` and `owner`.
 *
 * Performance: `object` may be a Buffer with millions of keys, so its keys are not listed.
 */
export function isOverridden(object: object, owner: object, key: string | symbol): boolean {
  if (object === owner) return false;
  return Object.hasOwn(object, key) || isOverridden(Object.getPrototypeOf(object) as object, owner, key);
}

/** The prototype chain of an object, the nearest first. */
export function prototypesOf(object: object): object[] {
  const prototype = Reflect.getPrototypeOf(object);
  return prototype === null ? [] : [prototype, ...prototypesOf(prototype)];
}

/** Returns an own or inherited method, without calling a getter. */
export function findMethod(object: object, key: string | symbol): Method | undefined {
  const owner = [object, ...prototypesOf(object)].find((each) => Object.hasOwn(each, key));
  const value: unknown = owner && Reflect.getOwnPropertyDescriptor(owner, key)?.value;
  return typeof value === 'function' ? (value as Method) : undefined;
}

/** The classes of all controllers and providers that Nest instantiates itself. */
export function* classesOf(modules: ModulesContainer): Iterable<Type> {
  for (const { metatype, isNotMetatype } of controllersAndProvidersOf(modules)) {
    if (!isNotMetatype && typeof metatype === 'function') yield metatype as Type;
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
export function replaceMethod([owner, key, method]: ClassMethod, apply: ApplyTrap): object {
  const value = replacementOf(method, { apply });
  Reflect.defineProperty(owner, key, { ...Reflect.getOwnPropertyDescriptor(owner, key), value });
  return value;
}
