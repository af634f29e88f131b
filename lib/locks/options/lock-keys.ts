import { MAX_KEY_BYTES, MAX_KEYS } from '../../api/constants.js';
import { LockKeyError, APP_FAULT } from '../../api/errors/lock-key.error.js';
import { hasControlCharacters, printValue } from '../../api/errors/print-value.js';
import { IF_FROM_CLIENT } from '../../api/errors/remedies.js';

/** A UTF-16 code unit takes at most three bytes, so the bytes of a key up to this length need not be counted. */
const MAX_SAFE_LENGTH = Math.floor(MAX_KEY_BYTES / 3);

/**
 * Matches what a missing value or an object becomes in a template string, as in `order:undefined`. The word has to
 * stand alone between separators, so `null-safety` and email addresses do not match.
 */
const MISSING_VALUE = /\[object |(?<![\p{L}\p{N}_\s])(?:undefined|null|NaN)(?![\p{L}\p{N}_\s@]|(?<!-\w+)-\p{L})/u;

/**
 * Recent keys that look as if they had a missing value, although each part was checked when the key was built. An
 * example is `article:what-is-null`.
 */
const trustedKeys = new Set<string>();
const MAX_TRUSTED_KEYS = 1_000;

/** Performance: a hot key comes again and again, and checking it each time would be 6 % of a hand-over. */
let lastValidKey: string | undefined;

/**
 * Checks one key or several, sorts them and removes duplicates.
 *
 * @param subject - how an error refers to the key.
 * @throws {LockKeyError} when a key cannot be used, or there are none or too many.
 */
export function toKeys(key: unknown, subject?: string): readonly [string, ...string[]] {
  if (typeof key === 'string' && key === lastValidKey) return [key];

  if (!Array.isArray(key)) {
    lastValidKey = assertNoMissingValue(checkKey(key, 'Pass a string, or an array of strings.', subject));
    return [lastValidKey];
  }

  const check = (each: unknown): string => assertNoMissingValue(checkKey(each, 'Pass a string for each key.', subject));
  // `map()` would skip the holes of a sparse array.
  const checked = Array.from(assertFewKeys(key), check);

  const [first, ...others] = [...new Set(checked)].sort();
  if (first === undefined) throw keyError('No key was given: the array is empty. Pass at least one key.');
  return [first, ...others];
}

/** @throws {LockKeyError} when the key cannot be used. */
export function toKey(key: unknown): string {
  return assertNoMissingValue(toStoredKey(key));
}

/**
 * Checks a key that may be in Redis already. It may look like a missing value, because operators have to be able to
 * inspect any lock, whichever program made its key.
 *
 * @throws {LockKeyError} when no lock can have the key.
 */
export function toStoredKey(key: unknown): string {
  return checkKey(key, Array.isArray(key) ? 'Pass one string: this method takes a single key.' : 'Pass a string.');
}

/** @throws {LockKeyError} when these are too many keys for one lock. */
export function assertFewKeys(keys: readonly unknown[]): readonly unknown[] {
  if (keys.length <= MAX_KEYS) return keys;

  throw keyError(
    `${keys.length} keys are too many for one lock; the limit is ${MAX_KEYS}, and duplicates count. ` +
      'Remove duplicates with [...new Set(keys)]. If there are still too many, split the work into smaller batches. ' +
      'One common key works too, but only if every writer of that data locks it.',
  );
}

/**
 * True if a key prefix seems to contain an unset value or an object, as in `undefined:lock:`. Always false for a prefix
 * from the `lockKey` tag, which has already checked each part.
 */
export function prefixHasMissingValue(prefix: string): boolean {
  return looksUnset(prefix) && !trustedKeys.has(prefix);
}

/**
 * Stricter than the check for keys, because a prefix never contains client input. It also matches `undefined` inside a
 * word, as in `undefinedlock:`, and an unexpanded `${VARIABLE}`.
 */
function looksUnset(prefix: string): boolean {
  return MISSING_VALUE.test(prefix) || prefix.includes('undefined') || prefix.includes('${');
}

/**
 * Rejects a key such as `order:undefined`. All calls that lack the value would share that key, and wait for each other.
 *
 * @param subject - how the error refers to the key.
 * @throws {LockKeyError}
 */
export function assertNoMissingValue(key: string, subject = 'The key'): string {
  const text = MISSING_VALUE.exec(key)?.[0];
  if (text === undefined || trustedKeys.has(key)) return key;

  throw keyError(
    `${subject} is ${printValue(key)}, in which "${text}" may come from a missing value or an object. ` +
      `Check the values in the key, or build it with the lockKey tag, which checks each part. ${IF_FROM_CLIENT}.`,
  );
}

/** Exempts a key from `assertNoMissingValue()`, because its parts were checked one by one. */
export function trustKey(key: string): string {
  if (!looksUnset(key)) return key;

  const [oldest = key] = trustedKeys;
  if (trustedKeys.size >= MAX_TRUSTED_KEYS) trustedKeys.delete(oldest);
  trustedKeys.add(key);
  return key;
}

/** @param remedy - what to do if the key is not a string. */
function checkKey(key: unknown, remedy: string, subject = 'The key'): string {
  if (typeof key !== 'string') throw keyError(`${subject} is ${printValue(key)}. ${remedy}`);
  if (key === '') throw keyError(`${subject} is empty. Pass at least one character.`);

  // Keys may contain data of any size from clients, so the length is checked before the content.
  if (key.length > MAX_SAFE_LENGTH && Buffer.byteLength(key) > MAX_KEY_BYTES) {
    const size = `${Buffer.byteLength(key)} bytes long; the limit is ${MAX_KEY_BYTES}`;
    throw keyError(`${subject} ${printValue(key)} is ${size}. Hash the long part, as the lockKey tag does.`);
  }

  if (hasControlCharacters(key)) {
    throw keyError(`${subject} ${printValue(key)} has control characters. Remove or encode them.`);
  }
  if (!key.isWellFormed()) {
    throw keyError(
      `${subject} ${printValue(key)} has half of a surrogate pair. ` +
        'Remove it: Redis could confuse the key with another.',
    );
  }
  return key;
}

function keyError(message: string): LockKeyError {
  return new LockKeyError(message, APP_FAULT);
}
