/* Looks at the values of an app without running their getters or Proxy traps. */
import { types } from 'node:util';

export function isObjectOrFunction(value: unknown): value is object {
  return (typeof value === 'object' && value !== null) || typeof value === 'function';
}

export function isInspectable(value: unknown): value is object {
  return isObjectOrFunction(value) && !types.isProxy(value);
}

/** Reads an own property, unless it is a getter or `value` is a Proxy. */
export function fieldOf(value: unknown, name: string): unknown {
  return isInspectable(value) ? ownValueOf(value, name) : undefined;
}

/** Like `fieldOf()`, for an object that is known not to be a Proxy. */
export function ownValueOf(object: object, name: string): unknown {
  // Performance: most objects lack the property, and `hasOwn()` finds that out faster.
  return Object.hasOwn(object, name) ? Reflect.getOwnPropertyDescriptor(object, name)?.value : undefined;
}

/** An object with more fields than this is assumed to be a lookup table, and is not searched for database clients. */
const MAX_FIELDS = 1_000;
/**
 * The objects that have more than `MAX_FIELDS` fields. Performance: listing their keys can take 250 ms, so it is only
 * done once.
 */
const tables = new WeakSet<object>();

/**
 * Returns the values of an object's own properties, except getters. Returns nothing for a Proxy, an array, a buffer or
 * an object with more than `MAX_FIELDS` fields.
 */
export function valuesIn(value: unknown): unknown[] {
  if (!isInspectable(value) || Array.isArray(value) || ArrayBuffer.isView(value) || tables.has(value)) return [];

  const names = Object.keys(value);
  if (names.length <= MAX_FIELDS) return names.map((name) => ownValueOf(value, name));

  tables.add(value);
  return [];
}

/** True if the object's class has all these methods. Own properties do not count, so an object-literal mock fails. */
export function inheritsMethods(object: object, names: readonly string[]): boolean {
  return !types.isProxy(object) && names.every((name) => inheritsMethod(object, name));
}

function inheritsMethod(object: object, name: string): boolean {
  const prototype = Reflect.getPrototypeOf(object);
  if (!isInspectable(prototype)) return false;
  return typeof ownValueOf(prototype, name) === 'function' || inheritsMethod(prototype, name);
}

/**
 * Returns `undefined` if `read` throws. Use it for values that only look like a library's objects: they may be mocks,
 * or belong to an unrelated class with the same member names. An error from those must not break the app.
 */
export function tryRead<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
