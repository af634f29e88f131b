import { hide } from './redis-lock.error.js';

/** The method that Node's `inspect()` calls to print an object. */
const INSPECT = Symbol.for('nodejs.util.inspect.custom');

type Inspect = (value: object, options: object) => string;

/**
 * Makes logs and JSON show only the chosen fields of a class's instances. The other fields are internal, and may lead
 * to tokens and passwords.
 */
export function setPrintedFields<T extends object>(name: string, prototype: T, fieldsOf: (self: T) => object): void {
  const read = (self: T): object => {
    try {
      return fieldsOf(self);
    } catch {
      // Private fields cannot be read from the prototype itself, or through a Proxy.
      return {};
    }
  };

  hide(prototype, {
    toJSON(this: T) {
      return read(this);
    },
    // The fields are printed on one line, however deeply the object is nested.
    [INSPECT](this: T, _depth: number, options: object, inspect: Inspect) {
      return `${name} ${inspect(read(this), { ...options, depth: 2, breakLength: Infinity })}`;
    },
  });
}
