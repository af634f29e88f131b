/*
 * Creates the functions that replace methods. Other libraries must not be able to tell a replacement from its method.
 *
 * So a replacement cannot inherit the metadata of its method while the app runs, although `Reflect.getMetadata()`
 * searches the prototype chain: `@nestjs/observe` 0.3 takes a function with an unusual prototype for a field, and lets
 * it run on a Proxy that has no private members. The metadata is copied instead.
 */

export type Method = (...args: any[]) => unknown;

export type ApplyTrap = (method: Method, self: unknown, args: unknown[]) => unknown;
export type PrototypeTrap = (method: Method) => object | null;

interface Replaced {
  readonly method: Method;
  /** The values that both functions had when they were last made equal, by their metadata keys. */
  readonly shared: Map<unknown, unknown>;
}

const replaced = new WeakMap<object, Replaced>();

/** Creates a function that replaces a method, and keeps its name, length, kind, other properties and metadata. */
export function replacementOf(method: Method, traps: { apply: ApplyTrap; getPrototypeOf?: PrototypeTrap }): Method {
  const replacement = new Proxy(method, traps);
  replaced.set(replacement, { method, shared: new Map() });
  copyMetadataUp(replacement);
  return replacement;
}

/** Whether `replacementOf()` created the function. The Proxy of another library is not a replacement. */
export function isReplacement(method: object): boolean {
  return replaced.has(method);
}

/** The first function below a replacement that is not a replacement itself. */
export function originalOf(method: object): object {
  const below = replaced.get(method);
  return below === undefined ? method : originalOf(below.method);
}

/**
 * Gives a replacement and the methods below it the metadata that decorators have written on any of them since. If two
 * have a new value for one key, the upper one wins.
 *
 * @param ownKey - a key that describes each function itself, and is not copied down.
 */
export function shareMetadata(replacement: object, ownKey: unknown): void {
  copyMetadataUp(replacement);
  copyMetadataDown(replacement, ownKey);
}

function copyMetadataUp(replacement: object): void {
  const below = replaced.get(replacement);
  if (below === undefined) return;

  const { method, shared } = below;
  copyMetadataUp(method);
  for (const key of Reflect.getMetadataKeys(method) as unknown[]) {
    const hasNewValue = Reflect.getOwnMetadata(key, replacement) !== shared.get(key);
    if (hasNewValue) continue;

    shared.set(key, Reflect.getMetadata(key, method));
    Reflect.defineMetadata(key, shared.get(key), replacement);
  }
}

function copyMetadataDown(replacement: object, ownKey: unknown): void {
  const below = replaced.get(replacement);
  if (below === undefined) return;

  const { method, shared } = below;
  for (const key of Reflect.getOwnMetadataKeys(replacement) as unknown[]) {
    if (key === ownKey) continue;

    shared.set(key, Reflect.getOwnMetadata(key, replacement));
    Reflect.defineMetadata(key, shared.get(key), method);
  }
  copyMetadataDown(method, ownKey);
}
