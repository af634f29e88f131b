import { StoreFailure } from '../../engine/store/lock-store.interface.js';
import { CLOCK_MS, READ_CLOCK_UNLESS_FULL } from './fencing.lua.js';
import { lua, luaConstants } from './lua-template.js';

/**
 * The reply of a server that does not know that it belongs to a quorum. It is less than any ordinary reply. A server
 * that is quarantined for another n ms replies `NO_NODE_ID - n`.
 */
export const NO_NODE_ID = -4_000_000_000_000_000;

/**
 * Ends a script if the server may have forgotten who holds the lock. Its marker, a key without an expiry, tells a
 * server that it belongs to a quorum, and from when it may grant locks.
 *
 * @param condition The Lua condition under which the marker is checked.
 * @param readClock The Lua that reads `clock`.
 * @reads marker
 */
export function refuseIfQuarantined(condition = 'marker', readClock = READ_CLOCK_UNLESS_FULL): string {
  return lua`
    -- A server of a quorum that has lost its data may have forgotten locks. It refuses until its quarantine ends.
    if ${condition} then
      ${luaConstants({ NO_NODE_ID })}
      local identity = redis.call('GET', marker)
      ${readClock}
      if not identity then return NO_NODE_ID end

      local now = ${CLOCK_MS}
      local quarantineLeft = tonumber(string.match(identity, ' opens (%d+)')) - now
      if quarantineLeft > 0 then return NO_NODE_ID - quarantineLeft end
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
