import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { unescape } from 'node:querystring';
import { permitsPrefixFor, permitsPrefixOf, permitsOf } from '../store/permits.js';

const OWNER = /^([A-Za-z0-9._-]+:\d+:[a-z0-9]+#[a-z0-9]+)(?: (.*))?$/su;

/**
 * Characters that are encoded in the value of a caller that shares the key. Few are, because each command reads the
 * value.
 */
// oxlint-disable-next-line no-control-regex -- Control characters too.
const SEPARATORS = /[\u0000-\u0020\u007f%/]/gu;

/** What the value of a key contains besides the token. */
export interface ValueOptions {
  readonly metadata?: string | undefined;
  /** Default: 1. */
  readonly permits?: number;
}

/**
 * Makes owner tokens, `host:pid:instance#counter`. Other processes recognise by this form that the holder will notify
 * them. A token is not a secret: anybody who can read it in Redis could also remove the key.
 */
export class ValueGenerator {
  readonly #prefix: string;
  #counter = 0;

  constructor() {
    const host =
      hostname()
        .replace(/[^A-Za-z0-9._-]/gu, '-')
        .slice(0, 64) || 'localhost';
    const instance = randomBytes(8).readBigUInt64BE().toString(36);
    this.#prefix = `${host}:${process.pid}:${instance}#`;
  }

  /**
   * A fresh owner token and, after a space, the metadata. A caller that shares the key says how many may hold it, and
   * uses no spaces.
   */
  next({ metadata, permits = 1 }: ValueOptions = {}): string {
    this.#counter += 1;
    const token = this.#prefix + this.#counter.toString(36);
    if (permits === 1) return metadata === undefined ? token : `${token} ${metadata}`;
    if (metadata === undefined) return permitsPrefixFor(permits) + token;
    // Redis would return half of a surrogate pair as another character.
    const text = Buffer.from(metadata).toString();
    return `${permitsPrefixFor(permits)}${token}/${text.replace(SEPARATORS, encodeURIComponent)}`;
  }

  /** Whether this process made the value. */
  isOwn(value: string): boolean {
    return value.startsWith(this.#prefix, permitsPrefixOf(value).length);
  }
}

/** Whether a process with this package made the value. */
export function isOwner(value: string): boolean {
  return OWNER.test(value);
}

/** Parses the value of a plain lock. If another program made it, the whole value is the owner. */
export function parseOwner(value: string): { owner: string; metadata: string | undefined } {
  const match = OWNER.exec(value);
  return { owner: match?.[1] ?? value, metadata: match?.[2] };
}

/** One holder of a key. `end`: in milliseconds by the clock of Redis; `undefined` if the lease ends with the key. */
export interface StoredHolder {
  readonly owner: string;
  readonly metadata: string | undefined;
  readonly permits: number;
  readonly end: number | undefined;
}

/** The end of a lease: milliseconds of the epoch, with room for a server whose clock is wrong. */
const END = /^\d{1,15}$/u;

/**
 * Parses the value of a key. Other programs may store anything: a value in another form counts as one holder, and the
 * whole value is its owner.
 */
export function parseHolders(value: string): readonly StoredHolder[] {
  if (permitsPrefixOf(value) === '') return [{ ...parseOwner(value), permits: 1, end: undefined }];
  const words = value.split(' ');
  const isList =
    words.length % 2 === 0 &&
    words.every((word, index) => (index % 2 === 0 ? permitsPrefixOf(word) !== '' : END.test(word)));
  if (!isList) return [parseSharer(value, undefined)];
  return words.flatMap((word, index) => (index % 2 === 0 ? parseSharer(word, Number(words[index + 1])) : []));
}

/** Parses one holder that shares the key. */
function parseSharer(text: string, end: number | undefined): StoredHolder {
  const [owner = '', metadata] = text.slice(permitsPrefixOf(text).length).split('/');
  const permits = permitsOf(text);
  if (!isOwner(owner)) return { owner: text, metadata: undefined, permits, end };
  return { owner, metadata: metadata === undefined ? undefined : unescape(metadata), permits, end };
}
