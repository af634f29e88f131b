import { DEFAULT_LIST_LIMIT, MAX_KEY_BYTES, MAX_LIST_LIMIT } from '../../api/constants.js';
import { hasControlCharacters } from '../../api/errors/print-value.js';
import { withCallContext } from '../../api/errors/redis-lock-options.error.js';
import type { ListOptions, ListOptionsInput } from '../../api/interfaces/lock-info.interface.js';
import type { ListQuery } from '../engine/lock-inspector.js';
import { integer, rule, readOptions, type RulesFor } from './option-rules.js';

const LIST_OPTION_RULES: RulesFor<ListOptions> = {
  prefix: rule(
    isKeyPrefix,
    `pass the beginning of a key: a string of at most ${MAX_KEY_BYTES} bytes without control characters`,
  ),
  limit: integer(1, MAX_LIST_LIMIT),
};

/** @throws {RedisLockOptionsError} when an option is unknown or out of range. */
export function toListQuery(given: ListOptionsInput): ListQuery {
  const options = withCallContext('list()', () => readOptions<ListOptions>(given, LIST_OPTION_RULES));
  const { prefix = '', limit = DEFAULT_LIST_LIMIT } = options;
  return { prefix, limit };
}

function isKeyPrefix(value: unknown): boolean {
  if (typeof value !== 'string') return false;

  // The length comes first, so that the bytes of a huge string are never counted.
  const isTooLong = value.length > MAX_KEY_BYTES || Buffer.byteLength(value) > MAX_KEY_BYTES;
  if (isTooLong) return false;

  return !hasControlCharacters(value) && value.isWellFormed();
}
