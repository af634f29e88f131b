import type { ModulesContainer } from '@nestjs/core';
import { getsMessages } from '../messages/message-handlers.js';
import { classesOf, methodsOf, type ClassMethod, type Module } from '../reflection/discovery.js';

/**
 * Looks up an app's classes and methods by metadata key, and its providers by class name, for change-checks.ts.
 *
 * Performance: a large app has thousands of methods, so each list is made only once.
 */
export class MetadataIndex {
  static readonly #ofApps = new WeakMap<ModulesContainer, MetadataIndex>();

  #classes: readonly object[] | undefined;
  #methodsByKey: ReadonlyMap<unknown, readonly MarkedMethod[]> | undefined;
  #providers: readonly ClassProvider[] | undefined;

  private constructor(readonly modules: ModulesContainer) {}

  static of(modules: ModulesContainer): MetadataIndex {
    const index = MetadataIndex.#ofApps.get(modules) ?? new MetadataIndex(modules);
    MetadataIndex.#ofApps.set(modules, index);
    return index;
  }

  classesWith(key: string): readonly object[] {
    return this.classes.filter((type) => Reflect.hasMetadata(key, type));
  }

  get classes(): readonly object[] {
    return (this.#classes ??= [...classesOf(this.modules)]);
  }

  methodsWith(key: unknown): readonly MarkedMethod[] {
    return this.methodsByKey.get(key) ?? [];
  }

  get methodsByKey(): ReadonlyMap<unknown, readonly MarkedMethod[]> {
    return (this.#methodsByKey ??= groupByKey(methodsOf(this.modules)));
  }

  /**
   * Returns the providers whose token is a class with this name. This also finds a provider that a test has overridden.
   *
   * Method names would not identify a package, because apps copy its classes and reuse those names. In a minified app
   * the class names differ, so nothing is found and the check passes.
   */
  providersNamed(name: string, moduleName?: string): readonly ClassProvider[] {
    this.#providers ??= [...this.modules.values()].flatMap(classProvidersOf);
    return this.#providers.filter(
      (each) => each.name === name && (moduleName === undefined || each.module.metatype.name === moduleName),
    );
  }

  /**
   * True if the app has a microservice or gateway handler. Not cached, because an app may decorate its handlers late.
   * Each call scans all methods, so checks test this condition last.
   */
  getsMessages(): boolean {
    return getsMessages([...methodsOf(this.modules)].map(([, , method]) => method));
  }
}

interface ClassProvider {
  readonly name: string;
  readonly prototype: object;
  readonly module: Module;
}

function classProvidersOf(module: Module): ClassProvider[] {
  return [...module.providers.keys()].flatMap((token) =>
    typeof token === 'function' ? { name: token.name, prototype: Object(token.prototype) as object, module } : [],
  );
}

function groupByKey(methods: Iterable<ClassMethod>): ReadonlyMap<unknown, readonly MarkedMethod[]> {
  const groups = new Map<unknown, MarkedMethod[]>();
  for (const [owner, name, method] of methods) {
    const keys = name === 'constructor' ? [] : ownKeysOf(method);
    for (const key of keys) {
      const group = groups.get(key) ?? [];
      group.push({ type: owner.constructor, name, method, keys });
      groups.set(key, group);
    }
  }
  return groups;
}

export interface MarkedMethod {
  readonly type: object;
  readonly name: string | symbol;
  readonly method: object;
  readonly keys: readonly unknown[];
}

export function ownKeysOf(target: object): readonly unknown[] {
  return Reflect.getOwnMetadataKeys(target) as unknown[];
}
