import { LockKeyError, APP_FAULT } from '../errors/lock-key.error.js';
import { hasControlCharacters, isWellFormed, printValue } from '../errors/print-value.js';
import { MAX_KEY_BYTES, MAX_KEYS } from '../redis-lock.constants.js';

/** Keys with up to this many UTF-16 code units are within the limit, because a unit has at most three bytes. */
const MAX_SAFE_LENGTH = Math.floor(MAX_KEY_BYTES / 3);

/**
 * What a missing value or an object becomes in a text. It stands alone between separators. Words that only begin with
 * it, such as `null-safety`, and email addresses are fine.
 */
const MISSING_VALUE = /\[object |(?<![\p{L}\p{N}_\s])(?:undefined|null|NaN)(?![\p{L}\p{N}_\s@]|(?<!-\w+)-\p{L})/u;

/** The last keys that look like that although each of their parts is a value, such as `article:what-is-null`. */
const trustedKeys = new Set<string>();
const MAX_TRUSTED_KEYS = 1_000;

/** Whether a missing value or an object seems to have become part of the text. */
export function hasMissingValue(text: string): boolean {
  return MISSING_VALUE.test(text);
}

/** Notes that the parts of a key were checked one by one. */
export function trustKey(key: string): string {
  if (!MISSING_VALUE.test(key)) return key;
  const [oldest = key] = trustedKeys;
  if (trustedKeys.size >= MAX_TRUSTED_KEYS) trustedKeys.delete(oldest);
  trustedKeys.add(key);
  return key;
}

/**
 * Refuses a key that a missing value became part of: all calls without that value would wait for each other.
 *
 * @param subject - begins the error.
 * @throws {LockKeyError}
 */
export function assertNoMissingValue(key: string, subject = 'The key'): string {
  const text = MISSING_VALUE.exec(key)?.[0];
  if (text === undefined || trustedKeys.has(key)) return key;
  const message = `${subject} is ${printValue(key)}, in which "${text}" comes from a missing value or an object. Check what the key is made of, or make it with the tag lockKey, which checks each part.`;
  throw keyError(message);
}

/**
 * Checks one key or several, sorts them and removes duplicates.
 *
 * @throws {LockKeyError} when a key cannot be used, or there are none or too many.
 */
export function toKeys(key: unknown, subject?: string): readonly [string, ...string[]] {
  if (!Array.isArray(key))
    return [assertNoMissingValue(checkKey(key, 'Pass a string, or an array of strings.', subject))];
  const check = (each: unknown): string => assertNoMissingValue(checkKey(each, 'Pass a string for each key.', subject));
  // Not map(), which skips holes.
  const keys = [...new Set(Array.from(assertFewKeys(key), check))].sort();
  const [first, ...others] = keys;
  if (first === undefined) throw keyError('No key was given: the array is empty. Pass at least one key.');
  return [first, ...others];
}

/** @throws {LockKeyError} when these are too many keys for one lock. */
export function assertFewKeys(keys: readonly unknown[]): readonly unknown[] {
  if (keys.length <= MAX_KEYS) return keys;
  const message = `${keys.length} keys are too many for one lock; the limit is ${MAX_KEYS}. Lock what they have in common, or take them in smaller sets.`;
  throw keyError(message);
}

/** @throws {LockKeyError} when the key cannot be used. */
export function toKey(key: unknown): string {
  return assertNoMissingValue(toStoredKey(key));
}

/**
 * Checks a key that may be in Redis already. Operators can look at any lock, whichever program has made its key.
 *
 * @throws {LockKeyError} when no lock can have the key.
 */
export function toStoredKey(key: unknown): string {
  return checkKey(key, Array.isArray(key) ? 'Pass one string: this method takes a single key.' : 'Pass a string.');
}

/**
 * The length is checked first, because keys may contain data from clients.
 *
 * @param remedy - what to do if the key is not a string.
 */
function checkKey(key: unknown, remedy: string, subject = 'The key'): string {
  if (typeof key !== 'string') throw keyError(`${subject} is ${printValue(key)}. ${remedy}`);
  if (key === '') throw keyError(`${subject} is empty. Pass at least one character.`);
  if (key.length > MAX_SAFE_LENGTH && Buffer.byteLength(key) > MAX_KEY_BYTES) {
    const size = `${Buffer.byteLength(key)} bytes long; the limit is ${MAX_KEY_BYTES}`;
    throw keyError(`${subject} ${printValue(key)} is ${size}. Hash the long part, as the tag lockKey does.`);
  }
  if (hasControlCharacters(key)) {
    throw keyError(`${subject} ${printValue(key)} has control characters. Remove or encode them.`);
  }
  if (!isWellFormed(key)) {
    throw keyError(
      `${subject} ${printValue(key)} has half of a surrogate pair. Remove it: Redis could confuse the key with another.`,
    );
  }
  return key;
}

function keyError(message: string): LockKeyError {
  return new LockKeyError(message, APP_FAULT);
}
