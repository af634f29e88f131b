/*
 * Creates the functions that replace methods. Other libraries must not be able to tell a replacement from its method.
 *
 * That is why the method's metadata is copied to the replacement. `Reflect.getMetadata()` would also find it if the
 * method were the replacement's prototype. But at runtime, `@nestjs/observe` 0.3 mistakes a function with an unusual
 * prototype for a field, and lets it run on a Proxy that has no private members.
 */

export type Method = (...args: any[]) => unknown;

export type ApplyTrap = (method: Method, self: unknown, args: unknown[]) => unknown;
export type PrototypeTrap = (method: Method) => object | null;

interface Replaced {
  readonly method: Method;
  /** The metadata as last copied between the method and its replacement. A value that differs was written since. */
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

/** Unwraps all layers that `replacementOf()` has added, and returns the function inside. */
export function originalOf(method: object): object {
  const below = replaced.get(method);
  return below === undefined ? method : originalOf(below.method);
}

/**
 * Syncs metadata both ways between a replacement and the methods that it wraps, because decorators may have written to
 * any of them since the last copy. If two have a new value for the same key, the outer function wins.
 *
 * @param ownKey - a metadata key that is never copied from a replacement to the method that it wraps.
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
