import { defineScript, type ScriptArgs } from './define-script.js';
import { RESERVATION_MS } from './lock-format.js';
import { lua, luaConstants } from './lua-template.js';
import { refuseOnReplica } from './replica.lua.js';

const ALL_RESERVED = 0;

/**
 * Reserves either all of the locks for a caller, or none. The caller then acquires each lock with the same value. A
 * lock that the caller already holds is not changed. Needs Redis 2.6.12. O(n) for n locks.
 *
 * Replies `ALL_RESERVED`, or the position of a lock that is taken, counted from 1.
 */
export const RESERVE = defineScript('reserve', {
  skipsMasterCheck: false,
  // After this failure, the caller sends a separate attempt for each key, and those attempts wait out the grace period
  // that follows a restart or a failover.
  inGrace: 'fails',
  lua: lua`
    -- Reserves all locks in KEYS, or none. If one is taken, returns its position.

    local value = ARGV[1] -- the value with which the caller will acquire them
    ${luaConstants({ ALL_RESERVED })}

    for position, key in ipairs(KEYS) do
      local stored = redis.call('GET', key)
      if stored and stored ~= value then
        ${refuseOnReplica('key', 'stored')}
        return position
      end
    end

    for _, key in ipairs(KEYS) do
      redis.call('SET', key, value, 'NX', 'PX', '${RESERVATION_MS}')
    end
    return ALL_RESERVED
  `,
});

export function encodeReserve(value: string): ScriptArgs {
  return [value];
}

/** Returns the key that is already taken, or `null` if all keys were reserved. */
export function decodeReserve(reply: unknown, keys: readonly string[]): string | null {
  return keys[Number(reply) - 1] ?? null;
}
