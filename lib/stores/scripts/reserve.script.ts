import { defineScript, type ScriptArgs } from './define-script.js';
import { RESERVATION_MS } from './lock-format.js';

/**
 * Reserves several locks for a caller, or none of them. The caller then acquires each of them with the same value. A lock
 * that it has acquired already stays as it is.
 *
 * `KEYS`: the locks. `ARGV[1]`: the value. Needs Redis 2.6.12. O(n) in the locks.
 *
 * Replies `0` if all are reserved, otherwise the number of a lock that is taken.
 */
export const RESERVE = defineScript(
  'reserve',
  /* lua */ `
for i, key in ipairs(KEYS) do
  if (redis.call('GET', key) or ARGV[1]) ~= ARGV[1] then return i end
end
for _, key in ipairs(KEYS) do redis.call('SET', key, ARGV[1], 'NX', 'PX', '${RESERVATION_MS}') end
return 0`,
);

export function encodeReserve(value: string): ScriptArgs {
  return [value];
}

/** Returns the one of `keys` that is taken, or `null` if all are reserved. */
export function decodeReserve(reply: unknown, keys: readonly string[]): string | null {
  return keys[Number(reply) - 1] ?? null;
}
