import { LockKeyError, APP_FAULT } from '../../../api/errors/lock-key.error.js';
import { printValue } from '../../../api/errors/print-value.js';
import { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';
import { IF_FROM_CLIENT } from '../../../api/errors/remedies.js';
import { shortenLongKey } from '../../../locks/options/shorten-long-key.js';
import { keyPattern, type FillKey } from './key-parts.js';

/**
 * Caches the validated pattern of each `lockKey` call site. JavaScript passes a tag function the same strings array
 * each time a call site runs, so that array identifies the site.
 */
const patternsByCallSite = new WeakMap<readonly string[], FillKey>();

/** @internal The fixed text of each `lockKey` template that has run, such as `['order:', '']`. It only grows. */
export const LITERALS_OF_LOCK_KEY: (readonly string[])[] = [];
const knownTexts = new Set<string>();
/** Bounds the memory use. An app that calls `lockKey()` as a plain function can pass different text every time. */
const MAX_KNOWN_LITERALS = 1_000;

const IS_A_LIST = 'is a list, but lockKey builds one key. Build a key for each item with map(), or join() a path.';

/**
 * Builds a key from values, for the service and for key functions: `` lockKey`order:${id}` ``. Parts are escaped as in
 * `@WithLock()` templates, so different parts give different keys. Two templates may produce the same key, so begin
 * each with its own word.
 *
 * Write fixed text literally, because a constant in `${…}` is escaped too. Pass a date as `date.toISOString()`.
 *
 * @example
 * ```ts
 * async pay(tenant: string, id: number) {
 *   const key = lockKey`order:${tenant}:${id}`; // matches 'order:{0}:{1}'
 *   await this.locks.withLock(key, () => this.orders.chargeUnlessPaid(id));
 * }
 * ```
 *
 * @param texts - the text around the parts.
 * @param parts - the values in the braces.
 * @returns the key. A key of more than 512 bytes is shortened and hashed.
 * @throws {LockKeyError} when a part is `undefined`, `null`, empty, not a finite number, a list or a record, or the
 *   string form of one of these, such as `'undefined'`.
 * @throws {RedisLockOptionsError} when the text between two parts is missing or begins with "%", or any text has
 *   control characters or "%#".
 * @publicApi
 */
export function lockKey(
  texts: TemplateStringsArray,
  ...parts: readonly (string | number | boolean | bigint)[]
): string {
  const print = (): string => printValue(texts.join('{…}'));

  let fill = patternsByCallSite.get(texts);
  if (fill === undefined) {
    const malformed = (remedy: string): Error => new RedisLockOptionsError({ option: 'key', value: print(), remedy });
    const names = parts.map((_, index) => `part ${index + 1}`);
    fill = keyPattern(texts, names, malformed);
    patternsByCallSite.set(texts, fill);
    remember(texts);
  }

  const makeError = (index: number, why: string): Error =>
    new LockKeyError(`part ${index + 1} of the key ${print()} ${why} ${IF_FROM_CLIENT}.`, APP_FAULT);
  const list = parts.findIndex((part: unknown) => Array.isArray(part) && part.length > 1);
  if (list >= 0) throw makeError(list, IS_A_LIST);

  const key = fill(parts, makeError);
  if (key === '') throw new LockKeyError('The key is empty. Pass at least one character.', APP_FAULT);
  return shortenLongKey(key);
}

function remember(texts: readonly string[]): void {
  const text = texts.join('\n');
  if (knownTexts.has(text) || knownTexts.size === MAX_KNOWN_LITERALS) return;

  knownTexts.add(text);
  LITERALS_OF_LOCK_KEY.push(texts);
}
