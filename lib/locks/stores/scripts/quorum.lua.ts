import { DEFAULT_TTL_MS } from '../../../api/constants.js';
import { FORGETTABLE_MARK } from '../../engine/store/forgettable.js';
import { StoreFailure } from '../../engine/store/lock-store.interface.js';
import { CLOCK_MS, READ_CLOCK, READ_CLOCK_UNLESS_FULL } from './fencing.lua.js';
import { lua, luaConstants } from './lua-template.js';

/**
 * The reply code with which a script refuses a lock on a quorum server that has no node ID yet, because the server is
 * new or has lost its data. The code is far below any ordinary reply, so the numbers below it can encode a quarantine:
 * a server that must not grant locks for another 500 ms replies `NO_NODE_ID - 500`.
 */
export const NO_NODE_ID = -4_000_000_000_000_000;

/*
 * Each quorum server has a *marker*, a key that never expires. It holds the server's node ID, the time from which the
 * server may grant locks, and the length of the longest lease. That length decides the other servers' quarantine.
 *
 * A process reports its longest lease only once, and the server may have lost its data since. So each script that sets
 * a lease also notes its length in the marker. It uses `pcall`, because a refused write must not fail the script.
 */

/**
 * If this lease is the longest so far, sets `newIdentity` to the marker key's new content. Skips a lock that a store is
 * allowed to lose (see `isForgettable()`).
 *
 * @param ms A Lua expression for the length of the lease, as text.
 * @reads identity, value
 * @defines beforeTtl, isLongest, longestTtl, newIdentity
 */
function compareWithLongest(ms: string): string {
  return lua`
    local beforeTtl, longestTtl = string.match(identity or '', '^(%S+ opens %d+ ttl )(%d+)')
    local isLongest = longestTtl and tonumber(${ms}) > tonumber(longestTtl)
    local newIdentity = isLongest and not string.match(value, '^[^#]*#${FORGETTABLE_MARK}') and beforeTtl .. ${ms}
  `;
}

/**
 * @reads clock, identity
 * @defines now, quarantineLeft, NO_NODE_ID
 */
const RETURN_IF_QUARANTINED = lua`
  -- A server of a quorum that has lost its data may have forgotten locks. It refuses until its quarantine ends.
  ${luaConstants({ NO_NODE_ID })}
  if not identity then return NO_NODE_ID end

  local now = ${CLOCK_MS}
  local quarantineLeft = tonumber(string.match(identity, ' opens (%d+)')) - now
  if quarantineLeft > 0 then return NO_NODE_ID - quarantineLeft end
`;

/**
 * Starts a lock attempt on a quorum server. Records the lease's length, and ends the script during a quarantine.
 *
 * @reads marker, ttl, value
 */
export const ADMIT_ATTEMPT = lua`
  if marker then
    local identity = redis.call('GET', marker)
    ${READ_CLOCK_UNLESS_FULL}

    -- A server of a quorum remembers the longest lease, which decides the quarantine of the other servers.
    ${compareWithLongest('ttl')}
    if newIdentity then redis.pcall('SET', marker, newIdentity) end

    ${RETURN_IF_QUARANTINED}
  end
`;

/**
 * Records a lease's length next to a quorum server's node ID before a holder sets that lease, even if memory is full.
 * No quarantine is shorter than the default `ttl`, so a lease up to that length needs no command.
 *
 * @param ms A Lua expression for the length of the lease, as text.
 * @reads marker, queue, value
 */
export function noteLease(ms: string): string {
  return lua`
    -- A server of a quorum remembers the longest lease, which decides the quarantine of the other servers.
    if marker and tonumber(${ms}) > ${DEFAULT_TTL_MS} then
      local identity = redis.call('GET', marker)
      ${compareWithLongest(ms)}
      if newIdentity then
        redis.pcall('ZREM', queue, '') -- changes nothing, but a server with full memory refuses SET as the first write
        redis.pcall('SET', marker, newIdentity)
      end
    end
  `;
}

/**
 * Ends the script if a quorum server has no node ID or is quarantined, because it may have forgotten locks.
 *
 * @param condition The Lua condition under which the server's state is checked.
 * @reads marker
 */
export function refuseIfQuarantined(condition: string): string {
  return lua`
    if ${condition} then
      local identity = redis.call('GET', marker)
      ${READ_CLOCK}

      ${RETURN_IF_QUARANTINED}
    end
  `;
}

/**
 * Returns an ordinary reply unchanged.
 *
 * @throws {StoreFailure} if the server has no node ID, or is quarantined.
 */
export function unlessQuarantined(reply: number): number {
  if (reply > NO_NODE_ID) return reply;

  const refusal = { transient: true, applied: 'no' } as const;
  if (reply === NO_NODE_ID) {
    throw new StoreFailure('a server is new, or has lost its data', { ...refusal, quarantine: 'no id' });
  }

  const quarantineLeftMs = NO_NODE_ID - reply;
  const message = `a server has lost its data, and may have forgotten locks for another ${quarantineLeftMs} ms`;
  throw new StoreFailure(message, { ...refusal, quarantine: 'waiting', quarantineLeftMs });
}
