import { isObjectOrFunction } from './inspection.js';

/** A constructor that returns another object makes its subclass add the private fields to that object. */
const Existing = function (object: object): object {
  return object;
} as unknown as new (object: object) => object;

/** A value for each object of a library, which neither the library nor the app can see. */
export interface HiddenField<T> {
  /** Runs no code of `object`, which may be anything. */
  get(object: unknown): T | undefined;
  set(object: object, value: T | undefined): void;
}

/**
 * Performance: libraries create an object for each transaction, and TypeORM one for each query. An entry in a `WeakMap`
 * for each of those adds 4 % to the CPU time of a query.
 */
export function hiddenField<T>(): HiddenField<T> {
  return class Field extends Existing {
    #value: T | undefined;

    static get(object: unknown): T | undefined {
      return isObjectOrFunction(object) && #value in object ? object.#value : undefined;
    }

    static set(object: object, value: T | undefined): void {
      (#value in object ? object : new Field(object)).#value = value;
    }
  };
}
