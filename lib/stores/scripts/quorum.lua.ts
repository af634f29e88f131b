import { StoreFailure } from '../../engine/store/lock-store.interface.js';
import { CLOCK_MS } from './fencing.lua.js';

/**
 * The reply of a server that does not know that it belongs to a quorum. It is less than any other reply of a
 * script. `STRANGER - n`: the server is closed, and grants nothing for another n ms.
 */
export const NO_NODE_ID = -4_000_000_000_000_000;

/**
 * Lua that ends a script if the server may have forgotten who holds the lock. A server knows by its marker, a key
 * without an expiry, that it belongs to a quorum, and since when it may grant locks.
 *
 * `marker`: Lua for that key, which is `nil` on a server outside of a quorum.
 */
export function refuseIfQuarantined(marker: string, condition = marker): string {
  return `
  if ${condition} then
    local name, clock = redis.call('GET', ${marker}), redis.call('TIME')
    local ms = name and tonumber(string.match(name, ' opens (%d+)')) - (${CLOCK_MS})
    if not name or ms > 0 then return ${NO_NODE_ID} - (ms or 0) end
  end`;
}

/** @throws {StoreFailure} if the reply is that of a closed server. */
export function unlessQuarantined(reply: number): number {
  if (reply > NO_NODE_ID) return reply;
  const isStranger = reply === NO_NODE_ID;
  const message = isStranger
    ? 'a server is new, or has lost its data'
    : `a server has lost its data, and may have forgotten locks for another ${NO_NODE_ID - reply} ms`;
  throw new StoreFailure(message, { transient: true, applied: 'no', quarantine: isStranger ? 'no id' : 'waiting' });
}
