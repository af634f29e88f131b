import { unescape } from 'node:querystring';
import { uniqueBytes } from '../../../util/crypto.js';
import { hostName } from '../../../util/host-name.js';
import { FORGETTABLE_MARK } from '../store/forgettable.js';
import { EXCLUSIVE, permitsOf, permitsPrefixFor, permitsPrefixOf } from '../store/permits.js';

/*
 * The values that a lock key can hold. The parts in brackets are optional.
 *
 *   owner token        host:pid:instance#counter
 *   exclusive holder   <owner token>[ <metadata>]
 *   shared holder      <permits prefix><owner token>[/<encoded metadata>]
 *   several holders    <shared holder> <expiry> <shared holder> <expiry> …
 */

const EXCLUSIVE_VALUE = /^([A-Za-z0-9._-]+:\d+:[a-z0-9]+#[a-z0-9]+)(?: (.*))?$/su;

/** Matches a holder's expiry in ms since 1970. Allows extra digits, in case the server's clock is wrong. */
const EXPIRY = /^\d{1,15}$/u;

/** The characters to percent-encode in shared metadata. Encoding more would lengthen a value that all commands read. */
// oxlint-disable-next-line no-control-regex -- Control characters too.
const SEPARATORS = /[\u0000-\u0020\u007f%/]/gu;

const MAX_HOST_LENGTH = 64;

/** The data that a lock key's value contains besides the owner token. */
export interface ValueOptions {
  readonly metadata?: string | undefined;
  /** How many callers may hold the key at once. Default: `EXCLUSIVE`. */
  readonly permits?: number;
  /** Whether the store may lose the lock early (see ../store/forgettable.ts). Default: `false`. */
  readonly isForgettable?: boolean;
}

/**
 * Generates the values that one engine writes into lock keys. No value is ever generated twice.
 *
 * The form of the owner token shows other processes that the holder will wake them when it releases. The token is not a
 * secret: anybody who can read it in Redis could also remove the key.
 */
export class ValueGenerator {
  readonly #prefix: string;
  #counter = 0;

  constructor() {
    const safeHostName = hostName().replace(/[^A-Za-z0-9._-]/gu, '-');
    const host = safeHostName.slice(0, MAX_HOST_LENGTH);
    const instance = uniqueBytes(8).readBigUInt64BE().toString(36);
    this.#prefix = `${host}:${process.pid}:${instance}#`;
  }

  next({ metadata, permits = EXCLUSIVE, isForgettable = false }: ValueOptions = {}): string {
    this.#counter += 1;
    const token = this.#prefix + (isForgettable ? FORGETTABLE_MARK : '') + this.#counter.toString(36);

    if (permits === EXCLUSIVE) return metadata === undefined ? token : `${token} ${metadata}`;
    if (metadata === undefined) return permitsPrefixFor(permits) + token;

    // Replace lone surrogates now. Otherwise Redis would return a different string from the value that was sent.
    const wellFormed = Buffer.from(metadata).toString();
    return `${permitsPrefixFor(permits)}${token}/${wellFormed.replace(SEPARATORS, encodeURIComponent)}`;
  }

  isOwn(value: string): boolean {
    return value.startsWith(this.#prefix, permitsPrefixOf(value).length);
  }
}

/** Whether the value begins with an owner token, which means that a process with this package wrote it. */
export function isOwner(value: string): boolean {
  return EXCLUSIVE_VALUE.test(value);
}

/**
 * Splits a key's stored value into the values of its holders. Leaves out values that this package has not written,
 * because other programs cannot reclaim a lock.
 */
export function holderValuesOf(stored: string): readonly string[] {
  if (permitsPrefixOf(stored) === '') return isOwner(stored) ? [stored] : [];

  return stored.split(' ').filter((word) => permitsPrefixOf(word) !== '');
}

/** Parses the value of an exclusive lock. If another program wrote it, the whole value counts as the owner. */
export function parseOwner(value: string): { owner: string; metadata: string | undefined } {
  const match = EXCLUSIVE_VALUE.exec(value);
  return { owner: match?.[1] ?? value, metadata: match?.[2] };
}

/** One holder of a key, as Redis stores it. */
export interface StoredHolder {
  readonly owner: string;
  readonly metadata: string | undefined;
  readonly permits: number;
  /** When the lease expires, in ms on the clock of Redis. It is `undefined` if the lease expires with the key. */
  readonly end: number | undefined;
}

/**
 * Parses the value of a key. Other programs may store anything, so a value in an unknown form counts as one holder,
 * whose owner is the whole value.
 */
export function parseHolders(value: string): readonly StoredHolder[] {
  if (permitsPrefixOf(value) === '') return [{ ...parseOwner(value), permits: EXCLUSIVE, end: undefined }];

  const words = value.split(' ');
  if (!isHolderList(words)) return [parseSharedHolder(value, undefined)];

  return words.flatMap((word, index) => (index % 2 === 0 ? parseSharedHolder(word, Number(words[index + 1])) : []));
}

/** Whether the words are pairs of a shared holder and its expiry. */
function isHolderList(words: readonly string[]): boolean {
  if (words.length % 2 !== 0) return false;
  return words.every((word, index) => (index % 2 === 0 ? permitsPrefixOf(word) !== '' : EXPIRY.test(word)));
}

function parseSharedHolder(text: string, end: number | undefined): StoredHolder {
  const [owner = '', metadata] = text.slice(permitsPrefixOf(text).length).split('/');
  const permits = permitsOf(text);

  if (!isOwner(owner)) return { owner: text, metadata: undefined, permits, end };
  return { owner, metadata: metadata === undefined ? undefined : unescape(metadata), permits, end };
}
