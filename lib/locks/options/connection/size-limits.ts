import { printValue } from '../../../api/errors/print-value.js';
import { wrongOption } from '../option-rules.js';
import { isPlainObject } from './app-client-options.js';
import { isIoredisOption } from './ioredis-text.js';

/** Leaves room for a URL whose password is an access token of several kilobytes. */
export const MAX_TEXT_LENGTH = 16_384;

/** The limit for `NAME_OPTIONS` and for option names. It is lower, because Redis commands or messages include them. */
const MAX_NAME_LENGTH = 512;
const NAME_OPTIONS = ['keyPrefix', 'name', 'host', 'path'];

/** Leaves room for all nodes of a large Cluster. */
export const MAX_ITEMS = 1_000;

/** The options in `connection` that contain servers, or their options. */
const NESTED_OPTIONS = ['cluster', 'options', 'redisOptions', 'sentinels'];

/**
 * Checks the size of the options that this package reads. `connection` may have others, such as certificates or the
 * settings of a cache, which can be of any size.
 *
 * @param path - the prefix for option names in errors, such as `connection.`
 * @throws {RedisLockOptionsError} when a string, a list or the name of an option is too long.
 */
export function assertSizes(options: object, path = '', seen = new Set<unknown>()): void {
  for (const [name, value] of Object.entries(options) as [string, unknown][]) {
    if (name.length > MAX_NAME_LENGTH) {
      const remedy = `remove the option that begins with ${printValue(name)}; the limit is ${MAX_NAME_LENGTH}`;
      throw wrongOption(path.slice(0, -1) || 'options', `an object with a name of ${name.length} characters`, remedy);
    }

    const isRead = !path.startsWith('connection.') || isIoredisOption(name) || NESTED_OPTIONS.includes(name);
    if (isRead) assertSize(value, path + name, NAME_OPTIONS.includes(name) ? MAX_NAME_LENGTH : MAX_TEXT_LENGTH, seen);
  }
}

function assertSize(value: unknown, option: string, maxLength: number, seen: Set<unknown>): void {
  if (typeof value === 'string' && value.length > maxLength) {
    const remedy = `pass at most ${maxLength}; check that it is not the content of a file`;
    throw wrongOption(option, `a string of ${value.length} characters`, remedy);
  }
  if (typeof value !== 'object' || value === null || seen.has(value)) return;
  seen.add(value);

  if (Array.isArray(value)) {
    if (value.length > MAX_ITEMS) throw wrongOption(option, `a list of ${value.length}`, `pass at most ${MAX_ITEMS}`);
    for (const item of value) assertSize(item, option, maxLength, seen);
  } else if (isPlainObject(value)) {
    assertSizes(value, `${option}.`, seen);
  }
}
