import { MAX_KEY_BYTES } from '../../../api/constants.js';
import { hasControlCharacters, printValue } from '../../../api/errors/print-value.js';
import { beginningOf, hash, HASH_MARK } from '../../../locks/options/shorten-long-key.js';
import { ListItems } from './list-items.js';

/**
 * Matches strings such as `'undefined'` and `'[object Object]'`. They are rejected as key values, because they suggest
 * that the app or a client stringified a missing value or an object by mistake.
 */
const NO_VALUE = /^(?:undefined|null|NaN|\[object \w+\])$/u;

/** Twice the length of a 512-bit number in hex. */
const MAX_INTEGER_LENGTH = 256;

/**
 * Separates the segments of a route's wildcard in a key: `['a', 'b']` becomes `a%,b`. An escaped segment cannot contain
 * this sequence, because each "%" in it is followed by two hex digits or by "#".
 */
export const NEXT_ITEM = '%,';

/**
 * The characters that are percent-encoded in every value: ":" (the separator), "%" and "#" (which mark escapes and
 * hashes), braces (Redis Cluster hash tags), whitespace and control characters.
 */
// oxlint-disable-next-line no-control-regex -- control characters are what is escaped
const ALWAYS_ESCAPED = /[%:#{}\s\u0000-\u001f\u007f]/u;

/**
 * Fills the placeholders of a template such as `order:{0}`. Values that differ as strings always give different keys.
 *
 * @throws the error from `makeError`, if a value cannot be part of a key.
 */
export type FillKey = (values: readonly unknown[], makeError: (index: number, why: string) => Error) => string;

/**
 * Validates a template's literals once, and returns the function that fills in its values.
 *
 * @param literals - the fixed strings around the placeholders.
 * @param names - the placeholder names, for errors.
 * @throws the error from `malformed`, if a literal has forbidden characters or two placeholders lack a valid separator.
 */
export function keyPattern(literals: readonly string[], names: readonly string[], malformed: ErrorFactory): FillKey {
  if (literals.some(hasControlCharacters)) throw malformed('it has control characters; remove them');
  if (!literals.every((literal) => literal.isWellFormed())) {
    throw malformed('it has half of a surrogate pair; remove it');
  }
  if (literals.some((text) => text.includes(HASH_MARK))) {
    throw malformed(`it has "${HASH_MARK}", which marks a hash; remove it`);
  }

  // Find the separator after each placeholder but the last, such as the "-" in `{0}-{1}`. It is escaped in that
  // placeholder's value, so that `('a-b', 'c')` and `('a', 'b-c')` give different keys.
  const separators = literals.slice(1, -1).map(([separator], index) => {
    if (separator === undefined) {
      throw malformed(`${names[index]} and the next part need a separator between them, such as ":"`);
    }
    if (separator !== '%') return separator;

    const why = `the separator after ${names[index]} begins with "%", the escape character`;
    throw malformed(`${why}; use another, such as ":"`);
  });

  return (values, makeError) => {
    let key = literals[0] as string;
    for (let index = 0; index + 1 < literals.length; index += 1) {
      key += encodePart(values[index], separators[index] ?? '', (why) => makeError(index, why));
      key += literals[index + 1] as string;
    }
    return key;
  };
}

/** True if a placeholder accepts the value, or each item of this list. */
export function isKeyValue(value: unknown): boolean {
  const isItem = (item: unknown): boolean => {
    const primitive = typeof item === 'object' && item !== null ? primitiveOf(item) : item;
    if (typeof primitive !== 'string') return isScalar(primitive);
    return primitive !== '' && !NO_VALUE.test(primitive) && primitive.isWellFormed();
  };
  try {
    if (value instanceof ListItems) {
      return value.list.length > 0 && value.list.keys().every((index) => isKeyValue(value.at(index)));
    }
    return Array.isArray(value) ? value.length > 0 && Array.from(value).every(isItem) : isItem(value);
  } catch {
    // The `toJSON()` of an entity may throw.
    return false;
  }
}

function isScalar(value: unknown): boolean {
  return typeof value === 'boolean' || typeof value === 'bigint' || Number.isFinite(value);
}

/**
 * Escapes one placeholder's value, so that `{0}:{1}` gives different keys for `('a:b', 'c')` and `('a', 'b:c')`. An
 * array is escaped item by item, so `['a', 'b']`, `['a/b']` and `'a,b'` give different keys too.
 */
function encodePart(value: unknown, separator: string, makeError: ErrorFactory): string {
  if (Array.isArray(value) && value.length > 1) {
    const makeItemError: ErrorFactory = (why) => makeError(`has an item that ${why}`);
    // Use `Array.from()`, so that holes in a sparse array are rejected like `undefined`. `map()` would skip them.
    return Array.from(value, (item) => encodeText(textOf(item, makeItemError), separator)).join(NEXT_ITEM);
  }

  // Treat `['a']` like `'a'`, because an Express 5 route wildcard delivers even a single path segment as an array.
  const text = textOf(Array.isArray(value) ? singleItemOf(value) : value, makeError);
  if (text === '') throw makeError('is empty, so the key cannot be built.');
  if (NO_VALUE.test(text)) {
    throw makeError(`is the string "${text}", which may come from a missing value or an object.`);
  }

  const encoded = encodeText(text, separator);
  // Reject an integer with a lot of padding, such as `000…07`. A long key is shortened with a hash, and could then no
  // longer be recognized as a spelling of the key for `7`.
  const isLong = Math.max(text.length, encoded.length) > MAX_INTEGER_LENGTH;
  if (isLong && text.trim() !== '' && Number.isSafeInteger(Number(text))) {
    throw makeError(`is an integer that is padded to over ${MAX_INTEGER_LENGTH} characters. Remove the padding.`);
  }
  return encoded;
}

function singleItemOf(list: readonly unknown[]): unknown {
  return list.length === 0 ? '' : list[0];
}

/**
 * Escapes a string. If it is too long for a key, keeps only its start and appends a hash of the whole string. Clients
 * can send strings of any length, and this avoids the cost of escaping a huge one.
 */
function encodeText(text: string, separator: string): string {
  return text.length > MAX_KEY_BYTES
    ? `${escape(beginningOf(text), separator)}${HASH_MARK}${hash(text)}`
    : escape(text, separator);
}

/** Percent-encodes the characters that have a meaning in keys, and `separator` unless it is empty. */
export function escape(text: string, separator: string): string {
  if (!ALWAYS_ESCAPED.test(text) && (separator === '' || !text.includes(separator))) return text;

  const needsEscape = (char: string): boolean => char === separator || ALWAYS_ESCAPED.test(char);
  return Array.from(text, (char) => (needsEscape(char) ? percentEncode(char) : char)).join('');
}

function percentEncode(char: string): string {
  return Array.from(Buffer.from(char), (byte) => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`).join('');
}

/** Creates the error for an invalid value or literal. `why` is the end of the message, such as "is empty". */
export type ErrorFactory = (why: string) => Error;

/**
 * Converts a value to its string form in a key. Accepts strings, numbers, booleans, and objects that wrap one value:
 *
 * - Objects whose `toJSON()` returns a primitive: `Date`, `ObjectId`, `UUID`, `URL`, decimals. Clients send the same
 *   string in JSON, so the key is the same whether the value arrives as an object or as a string.
 * - Objects without `toJSON()` that have a custom `toString()` and at most one property, such as
 *   `class OrderId { constructor(readonly value) {…} }`.
 *
 * Other objects, such as entities, are rejected even if they have a `toString()`. Its result may change while the lock
 * is held, or be the same for two entities.
 *
 * @throws the error from `makeError`, for any other value.
 */
function textOf(value: unknown, makeError: ErrorFactory): string {
  const primitive = typeof value === 'object' && value !== null ? primitiveOf(value) : value;
  if (typeof primitive === 'string') {
    if (primitive.isWellFormed()) return primitive;
    throw makeError('has half of a surrogate pair, so its key could collide with another.');
  }

  if (isScalar(primitive)) return String(primitive);
  throw makeError(whyInvalid(value));
}

/**
 * Returns the value that an object wraps, by calling its `toJSON()`. If the object has no `toJSON()` and at most one
 * property, its custom `toString()` is used instead. Returns `undefined` for any other object.
 */
function primitiveOf(value: object): unknown {
  const { toJSON, toString } = value as { toJSON?: unknown; toString?: unknown };
  if (typeof toJSON === 'function') return toJSON.call(value, '');

  const hasOwnText = typeof toString === 'function' && !isNative(toString);
  return hasOwnText && Object.keys(value).length <= 1 ? toString.call(value) : undefined;
}

/**
 * True for a built-in function. A built-in `toString()` is unfit for keys because it drops some or all of the value, as
 * in `[object Map]`.
 */
function isNative(method: object): boolean {
  return Function.prototype.toString.call(method).includes('[native code]');
}

function whyInvalid(value: unknown): string {
  if (value === undefined || value === null) return `is ${String(value)}, so the key cannot be built.`;
  if (typeof value === 'number') return `is ${value}, which is not a finite number.`;
  if (Array.isArray(value)) {
    return 'is a nested list. Use one of its items, or build the string in a key function.';
  }
  if (typeof value !== 'object') return `is ${printValue(value)}. Pass a string, a number or a boolean.`;
  if (Object.prototype.toString.call(value) === '[object Date]') {
    return 'is an invalid Date, so the key cannot be built.';
  }

  return (
    `is an object${classOf(value)}, which cannot be part of a key. ` +
    'Use one of its properties, or build the string in a key function.'
  );
}

/**
 * Returns " of class X" for an error message, or `''` for a plain object or an anonymous class. The constructor is read
 * from the prototype, because a client may have sent a field named `constructor`.
 */
function classOf(value: object): string {
  const { constructor } = (Object.getPrototypeOf(value) ?? {}) as { constructor?: unknown };
  if (typeof constructor !== 'function') return '';

  const isWorthNaming = constructor.name !== 'Object' && constructor.name !== '';
  return isWorthNaming ? ` of class ${constructor.name}` : '';
}
