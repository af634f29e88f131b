import { MAX_KEY_BYTES } from '../../api/constants.js';
import { digest } from '../../util/crypto.js';
import { trustKey } from './lock-keys.js';

/** A key or part that is hashed because of its length keeps this many characters, for operators to read. */
const READABLE_CHARS = 64;

/** Precedes a hash. No escaped value contains it, because two hex digits follow each "%". Literal text must not. */
export const HASH_MARK = '%#';

/**
 * Shortens a key that is too long to its beginning, which operators can read, and the hash of the whole key. The caller
 * must have checked the key's parts, because the result is marked as trusted.
 */
export function shortenLongKey(key: string): string {
  // A UTF-16 code unit takes at most three bytes, so short keys need not be measured.
  if (key.length <= MAX_KEY_BYTES / 3 || Buffer.byteLength(key) <= MAX_KEY_BYTES) return trustKey(key);

  // All lone surrogates encode to the same bytes, so the hash could be that of another key. Such a key is returned
  // unchanged, and `toKeys()` rejects it.
  if (!key.isWellFormed()) return key;

  return trustKey(`${beginningOf(key)}${HASH_MARK}${hash(key)}`);
}

/** The cut may split a surrogate pair. Its remaining half is dropped. */
export function beginningOf(text: string): string {
  return Array.from(text.slice(0, READABLE_CHARS))
    .filter((character) => character.isWellFormed())
    .join('');
}

export function hash(text: string): string {
  return digest('sha256', text, 'hex');
}
