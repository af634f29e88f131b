/* Wraps the methods of database libraries. A wrapped method returns, throws and rejects as it did before. */
import { types } from 'node:util';
import { findMethod, prototypesOf, replaceMethod } from '../framework/reflection/discovery.js';
import { isReplacement, type ApplyTrap } from '../framework/reflection/replacement.js';
import { tryRead } from './inspection.js';

/**
 * Wraps a method for all objects of a class, once per process. A test's spy on the class or on an object then wraps the
 * hook. Does nothing if the class lacks the method.
 */
export function hookClassOf(object: object, name: string, hook: ApplyTrap): void {
  const owner = prototypesOf(object).find((each) => Object.hasOwn(each, name));
  const method = owner && findMethod(owner, name);
  if (owner === undefined || method === undefined || isReplacement(method)) return;

  replaceMethod([owner, name, method], hook);
}

/**
 * Wraps a method for one object, without adding an enumerable property. Does nothing if the object lacks the method.
 *
 * @throws {TypeError} if the object is frozen.
 */
export function hookObject(object: object, name: string | symbol, hook: ApplyTrap): void {
  const method: unknown = Reflect.get(object, name);
  if (typeof method !== 'function') return;

  const value = new Proxy(method, { apply: hook });
  Object.defineProperty(object, name, { value, writable: true, configurable: true });
}

/** Creates a hook that calls `listener` before the method. */
export function before(listener: (args: readonly unknown[]) => void): ApplyTrap {
  return (method, self, args) => {
    tryRead(() => listener(args));
    return Reflect.apply(method, self, args) as unknown;
  };
}

/** Creates a hook that calls `listener` with the method's result, or with the value of its promise. */
export function onResult(listener: (value: any, self: any) => void): ApplyTrap {
  return (method, self, args) => onResolved(Reflect.apply(method, self, args), (value) => listener(value, self));
}

/**
 * Calls `listener` when `result` has settled, with the error if it has rejected. Pass the returned promise on to the
 * app instead of `result`. Watching `result` marks it as handled, so only the returned promise can still report an
 * unhandled rejection.
 */
export function onSettled(result: unknown, listener: (error: unknown) => void): unknown {
  return onResolved(result, () => listener(undefined), listener);
}

/** Like `onSettled()`, but with a listener for each outcome. A result that is not a promise counts as resolved. */
export function onResolved(
  result: unknown,
  listener: (value: unknown) => void,
  onFailure?: (error: unknown) => void,
): unknown {
  const onValue = (value: unknown): unknown => {
    tryRead(() => listener(value));
    return value;
  };
  if (!types.isPromise(result)) return onValue(result);

  return result.then(onValue, (error: unknown) => {
    tryRead(() => onFailure?.(error));
    throw error;
  });
}
