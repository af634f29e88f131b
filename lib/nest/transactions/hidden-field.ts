import { isObjectOrFunction } from './inspection.js';

/**
 * A base class whose constructor returns the object that it is given. Constructing a subclass then adds the subclass's
 * private fields to that existing object.
 */
const Existing = function (object: object): object {
  return object;
} as unknown as new (object: object) => object;

/** Attaches a value to other libraries' objects, like a `WeakMap`. Neither the library nor the app can see it. */
export interface HiddenField<T> {
  /** Accepts any value, and runs none of its getters or Proxy traps. */
  get(object: unknown): T | undefined;
  set(object: object, value: T | undefined): void;
}

/**
 * Creates a `HiddenField`, which stores its value in a private field that it adds to each object.
 *
 * Performance: libraries create an object for each transaction, and TypeORM one for each query. A `WeakMap` entry for
 * each of those would add 4 % to the CPU time of a query.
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
