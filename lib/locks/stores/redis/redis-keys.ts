import { MAX_KEY_BYTES } from '../../../api/constants.js';
import { hasControlCharacters } from '../../../api/errors/print-value.js';
import type { LockPart } from '../scripts/define-script.js';

/*
 * The names of the keys in Redis. A lock is stored at `<clientPrefix><prefix><key>`. Other versions and other programs
 * use that name, so it must not change. The lock's other keys, such as its queue, are stored at
 * `<clientPrefix>{<tag>}<prefix><key><SEPARATOR><part>`, where the hash tag puts them into the slot of the lock.
 */

const SLOTS = 16_384;

/** Marks the keys that are not locks. Users' keys cannot contain it, because they have no control characters. */
const SEPARATOR = '\u001f';

const BRACE = /[{}]/u;

/** The placeholder for the user's key in commands that are not about any lock. Users cannot lock this key. */
export const NO_LOCK = '';

/** The prefixes of all keys of one module. */
export interface KeySpace {
  /** The prefix that clients of the app add to each key (`keyPrefix` of ioredis). */
  readonly clientPrefix: string;
  /** The prefix that the module adds to each key. */
  readonly prefix: string;
}

/**
 * The keys that a script needs for the lock on the user's `key`, in the order of `parts`. All of them are in one slot.
 * On a quorum server, the `marker` key with that server's node ID comes last.
 */
export function keysOf(
  keySpace: KeySpace,
  key: string,
  parts: readonly LockPart[],
  marker?: string,
): readonly string[] {
  const lockKey = keySpace.clientPrefix + keySpace.prefix + key;
  const partPrefix = partPrefixOf(keySpace, key);
  const keys = parts.map((part) => (part === 'key' ? lockKey : partPrefix + part));
  return marker === undefined ? keys : [...keys, marker];
}

export function keyOf(keySpace: KeySpace, key: string, part: LockPart): string {
  return keysOf(keySpace, key, [part])[0] as string;
}

/** The name of the marker: the key in which a quorum server stores its node ID and the end of its quarantine. */
export function markerOf({ clientPrefix, prefix }: KeySpace): string {
  return `${clientPrefix}${prefix}${SEPARATOR}quorum`;
}

/** A `SCAN` pattern, and how to read its matches. */
export interface KeySearch {
  readonly pattern: string;
  /** The user's key for a name that matches the pattern, or `undefined` if the name belongs to something else. */
  readonly userKeyOf: (name: string) => string | undefined;
  /** A key that does not exist, in the slot of all matches. Undefined unless a hash tag puts them into one slot. */
  readonly slotKey: string | undefined;
}

/** Finds the locks whose keys start with this text. */
export function lockSearch(keySpace: KeySpace, start: string): KeySearch {
  return {
    pattern: `${escapeGlob(keySpace.clientPrefix + keySpace.prefix + start)}*`,
    slotKey: slotKeyOf(keySpace, start),
    userKeyOf(name) {
      const key = userKey(keySpace, name);
      return isUserKey(key) ? key : undefined;
    },
  };
}

/** Finds the records of jobs. Their names have a hash tag between the two prefixes. */
export function recordSearch(keySpace: KeySpace): KeySearch {
  const { clientPrefix, prefix } = keySpace;
  const suffix = `${SEPARATOR}job`;
  return {
    pattern: `${escapeGlob(clientPrefix)}*}${escapeGlob(prefix)}*${suffix}`,
    slotKey: slotKeyOf(keySpace, ''),
    userKeyOf(name) {
      const tagEnd = name.indexOf('}', clientPrefix.length);
      const key = name.slice(tagEnd + 1 + prefix.length, -suffix.length);
      return isUserKey(key) && keyOf(keySpace, key, 'job') === name ? key : undefined;
    },
  };
}

function slotKeyOf(keySpace: KeySpace, start: string): KeySearch['slotKey'] {
  const hasTag = hashTag(keySpace.clientPrefix + keySpace.prefix + start) !== undefined;
  return hasTag ? keyOf(keySpace, start, 'trial') : undefined;
}

function escapeGlob(text: string): string {
  return text.replace(/[*?[\]\\]/gu, '\\$&');
}

/** Removes the prefixes from a key as the server stores it. */
export function userKey({ clientPrefix, prefix }: KeySpace, stored: string): string {
  return stored.slice(clientPrefix.length + prefix.length);
}

/** Whether this is a key that users may lock, and not a queue, for example. */
export function isUserKey(key: string): boolean {
  return key !== '' && Buffer.byteLength(key) <= MAX_KEY_BYTES && !hasControlCharacters(key);
}

/** The slot of a key, as the server calculates it. */
export function slotOfKey(stored: string): number {
  return slotOf(hashTag(stored) ?? stored);
}

/** Whether the first `{` in this prefix starts an empty `{}`. A Cluster then ignores all later hash tags. */
export function hasEmptyTag(prefix: string): boolean {
  return prefix.includes('{') && prefix.startsWith('{}', prefix.indexOf('{'));
}

/** Returns a key that is in this slot and that users cannot lock. All clients agree with Redis on the key's slot. */
export function keyInSlot({ clientPrefix, prefix }: KeySpace, slot: number): string {
  return `${openTag(clientPrefix)}${tagForSlot(slot)}}${prefix}${SEPARATOR}slot`;
}

/** The common prefix of a lock's other keys, such as its queue. Appending a `LockPart` gives the full name. */
function partPrefixOf({ clientPrefix, prefix }: KeySpace, key: string): string {
  const lock = prefix + key;
  // Performance: every command needs this, so the usual case skips the search for a hash tag.
  if (clientPrefix === '' && canBeTag(lock)) return `{${lock}}${lock}${SEPARATOR}`;

  return `${openTag(clientPrefix)}${slotTag(clientPrefix + lock)}}${lock}${SEPARATOR}`;
}

/** The client's prefix, followed by the brace that opens a hash tag, unless the prefix has left one open. */
function openTag(clientPrefix: string): string {
  const isTagOpen = clientPrefix.includes('{') && !clientPrefix.includes('}', clientPrefix.indexOf('{'));
  return isTagOpen ? clientPrefix : `${clientPrefix}{`;
}

/**
 * Returns a hash tag, without braces, for the same slot as `key`: the key's own tag, or else the key itself. If that is
 * empty or contains a brace, returns a number that hashes to the same slot.
 */
function slotTag(key: string): string {
  const tag = hashTag(key) ?? key;
  return canBeTag(tag) ? tag : tagForSlot(slotOf(tag));
}

/** A hash tag must have no braces, and must not be empty. For an empty tag, a Cluster hashes the whole key. */
function canBeTag(text: string): boolean {
  return text !== '' && !BRACE.test(text);
}

let tagsBySlot: readonly string[] | undefined;

/**
 * Returns the smallest number that hashes to this slot. Performance: a table for all slots is built once. Finding one
 * number takes thousands of hashes, so a search per key would let anyone who chooses the keys block the process.
 */
function tagForSlot(slot: number): string {
  tagsBySlot ??= findTagForEachSlot();
  return tagsBySlot[slot] ?? '';
}

function findTagForEachSlot(): string[] {
  const tags: string[] = [];
  for (let candidate = 0, missing = SLOTS; missing > 0; candidate += 1) {
    const slot = slotOf(String(candidate));
    if (tags[slot] !== undefined) continue;

    tags[slot] = String(candidate);
    missing -= 1;
  }
  return tags;
}

/**
 * The part of a key that Redis Cluster hashes if the key has a non-empty `{…}`.
 *
 * Source: https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#hash-tags
 */
function hashTag(key: string): string | undefined {
  const open = key.indexOf('{');
  if (open === -1) return undefined;

  const close = key.indexOf('}', open + 1);
  return close > open + 1 ? key.slice(open + 1, close) : undefined;
}

/** The table for CRC16 (XMODEM), with an entry for each byte. */
const CRC16 = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit += 1) crc = crc & 0x8000 ? (crc << 1) ^ 0x1021 : crc << 1;
  return crc;
});

/** CRC16 (XMODEM) modulo 16384, as in the Cluster specification. On a Cluster, it runs for each command. */
function slotOf(tag: string): number {
  // The loop needs one character for each UTF-8 byte. ASCII text has that already, and is not converted.
  const bytes = Buffer.byteLength(tag) === tag.length ? tag : Buffer.from(tag).toString('latin1');

  let crc = 0;
  for (let index = 0; index < bytes.length; index += 1) {
    crc = (crc << 8) ^ (CRC16[((crc >> 8) ^ bytes.charCodeAt(index)) & 0xff] as number);
  }
  return crc & (SLOTS - 1);
}
