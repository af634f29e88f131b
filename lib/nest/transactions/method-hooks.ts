/* Wraps the methods of database libraries. A wrapped method returns, throws and rejects as it did before. */
import { types } from 'node:util';
import { findMethod, prototypesOf, replaceMethod } from '../reflection/discovery.js';
import { isReplacement, replacementOf, type ApplyTrap } from '../reflection/replacement.js';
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
 * @throws {TypeError} if the object is frozen. Its transaction must then be ignored, because its end would go unnoticed.
 */
export function hookObject(object: object, name: string, hook: ApplyTrap): void {
  const method = findMethod(object, name);
  if (method === undefined) return;

  const value = replacementOf(method, { apply: hook });
  Object.defineProperty(object, name, { value, writable: true, configurable: true });
}

/** Creates a hook that calls `listener` before the method. */
export function before(listener: (args: readonly unknown[]) => void): ApplyTrap {
  return (method, self, args) => {
    tryRead(() => listener(args));
    return Reflect.apply(method, self, args) as unknown;
  };
}

/** Creates a hook that calls `listener` when the call has settled, and before its caller continues. */
export function after(listener: () => void): ApplyTrap {
  return (method, self, args) => onSettled(Reflect.apply(method, self, args), listener);
}

/**
 * Calls `listener` when `result` has settled. The caller has to get the returned promise instead of `result`, because
 * merely watching a promise would hide its unhandled rejection.
 */
export function onSettled(result: unknown, listener: () => void): unknown {
  if (types.isPromise(result)) return result.finally(() => tryRead(listener));

  tryRead(listener);
  return result;
}

/** Like `onSettled()`, but only for a promise that resolves. */
export function onResolved(result: unknown, listener: (value: unknown) => void): unknown {
  if (!types.isPromise(result)) return result;

  return result.then((value) => {
    tryRead(() => listener(value));
    return value;
  });
}
