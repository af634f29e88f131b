import {
  GIVE_UPS_KEPT_MS,
  LIST_LIMITS,
  type ListedKey,
  type ListName,
} from '../../engine/store/give-up-store.interface.js';
import { defineScript, toInteger, type LockScript, type ScriptArgs } from './define-script.js';
import { CLOCK_MS, READ_CLOCK } from './fencing.lua.js';
import { lua, luaConstants } from './lua-template.js';
import { refuseSetOnReplica } from './replica.lua.js';

/**
 * Puts keys on a list, or reads the list if it gets no keys. The list is a sorted set, whose scores are the times at
 * which the keys were last added. Needs Redis 6.2. O(log n) for each key that is added or dropped, and O(n) to read.
 *
 * A read replies with the server's time in ms, and then with each key and its time, the oldest first. Only a
 * write drops old entries, so that a server that refuses writes can still be read.
 */
export const LIST_GIVE_UPS = defineScript('list-give-ups', {
  skipsMasterCheck: true,
  // Do not reconnect if this script fails. A new session makes the engine renew all leases, which a list is not worth.
  expectsErrors: true,
  lua: lua`
    -- Puts keys on a list of locks on which callers gave up. Without keys, returns the list.

    local list = KEYS[1]
    local limit = tonumber(ARGV[1]) -- how many keys the list keeps; the further arguments are the keys to add
    ${luaConstants({ GIVE_UPS_KEPT_MS })}

    ${READ_CLOCK}
    local now = ${CLOCK_MS}

    ${refuseSetOnReplica('list')}

    if not ARGV[2] then return { now, redis.call('ZRANGE', list, 0, limit, 'WITHSCORES') } end

    for i = 2, #ARGV do redis.call('ZADD', list, string.format('%.0f', now), ARGV[i]) end
    redis.call('PEXPIRE', list, GIVE_UPS_KEPT_MS)

    for _ = 1, redis.call('ZCARD', list) do
      local oldest = redis.call('ZRANGE', list, 0, 0, 'WITHSCORES')
      if redis.call('ZCARD', list) <= limit and now - tonumber(oldest[2]) < GIVE_UPS_KEPT_MS then break end
      redis.call('ZREM', list, oldest[1])
    end
    return { now }
  `,
});

/** The script for each list. Each runs with the keys of no lock. */
export const LISTS: Readonly<Record<ListName, LockScript<ListedKey[]>>> = {
  recent: { ...LIST_GIVE_UPS, keys: ['recent'], decode },
  suspects: { ...LIST_GIVE_UPS, keys: ['suspects'], decode },
};

/** Without `keys`, the script reads the list. */
export function encodeList(list: ListName, keys: readonly string[] = []): ScriptArgs {
  return [String(LIST_LIMITS[list]), ...keys];
}

function decode(reply: unknown): ListedKey[] {
  const [time, entries = []] = Array.isArray(reply) ? (reply as [unknown, string[]?]) : [];
  const now = toInteger(time);
  return entries
    .flatMap((key, index) => (index % 2 === 0 ? { key, agoMs: Math.max(0, now - Number(entries[index + 1])) } : []))
    .filter(({ agoMs }) => agoMs < GIVE_UPS_KEPT_MS)
    .reverse();
}
