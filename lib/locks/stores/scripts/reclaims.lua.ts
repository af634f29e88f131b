import { GRACE_MS } from '../../../api/constants.js';
import { FORCE_RELEASED } from './lock-format.js';
import { lua, luaString } from './lua-template.js';

/*
 * During the grace period after a restart or a failover, holders *reclaim* their leases by writing them back. A lock
 * may then have a hash of reclaims. Each field is a holder's value. It holds the last token with which that holder has
 * reclaimed its lease, or `REVOKED` and the token up to which it must not reclaim it. The field `fence` has the last
 * token that a reclaim has restored, which this server has not issued.
 */

export const REVOKED = 'revoked ';

/**
 * Deletes the values that waiting processes left on the former server in order to be handed the lock. Handing it over
 * would issue a fencing token, which keeps holders from reclaiming the lock. The processes leave new values after the
 * grace period.
 *
 * @reads offers
 */
export const DROP_OFFERS = lua`
  redis.pcall('DEL', offers) -- no waiting process is handed the lock during a grace period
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
 * @param token A Lua expression for a text: a fencing token below those of all later holders, or ''.
 * @reads key, broadcastChannel
 * @defines notice, FORCE_RELEASED
 */
export function publishForceReleased(values: string, token: string): string {
  return lua`
    local FORCE_RELEASED = ${luaString(FORCE_RELEASED)}
    local notice = table.concat({ '', ${values}, key, ${token} }, FORCE_RELEASED)
    redis.pcall('PUBLISH', broadcastChannel, notice)
  `;
}
