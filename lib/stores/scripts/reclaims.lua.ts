import { FORCE_RELEASED, GRACE_MS } from './lock-format.js';
import { lua, luaString } from './lua-template.js';

/*
 * During a grace period, a lock may have a hash of *reclaims*. Each field is a holder's value. It holds the last token
 * with which that holder has reclaimed its lease, or `REVOKED` if it must not reclaim it.
 */

export const REVOKED = 'revoked';

/**
 * Deletes the offers of the waiting processes. They come from the former server, and a grant would issue a fencing
 * token, which keeps holders from reclaiming the lock. The processes make new offers after the grace period.
 *
 * @reads offers
 */
export const DROP_OFFERS = lua`
  redis.pcall('DEL', offers) -- no waiting process gets a grant during a grace period
`;

/**
 * Stores a field in the hash of reclaims. It begins with `DEL`, so it works on a server with full memory.
 *
 * @param content A Lua expression.
 * @reads offers, reclaims, value
 */
export function noteReclaim(content: string): string {
  return lua`
    ${DROP_OFFERS}
    redis.call('HSET', reclaims, value, ${content})
    redis.call('PEXPIRE', reclaims, '${2 * GRACE_MS}')
  `;
}

/**
 * Notifies holders that the lock was taken from them.
 *
 * @param values The Lua variable with a holder's value, or with all that the key held.
 * @reads key, broadcastChannel
 * @defines FORCE_RELEASED
 */
export function publishForceReleased(values: string): string {
  return lua`
    local FORCE_RELEASED = ${luaString(FORCE_RELEASED)}
    redis.pcall('PUBLISH', broadcastChannel, FORCE_RELEASED .. ${values} .. FORCE_RELEASED .. key)
  `;
}
