import { defineScript } from './define-script.js';
import { lua, luaConstants } from './lua-template.js';
import { READ_SERVER_INFO } from './server-info.lua.js';

/**
 * The key with the server's node ID is only deleted if the server started within this time. A holder's process
 * reconnects within seconds. So if no process has noticed the restart by then, a quarantine would protect no holder,
 * and could only make the quorum unavailable.
 */
const RECENT_START_MS = 60_000;

/**
 * Deletes a quorum server's *marker*, the key with its node ID, if the server has loaded that key from a snapshot. A
 * snapshot lacks the latest locks, so such a server has to be quarantined like one that restarts empty. A server with
 * an append-only file is trusted.
 *
 * A marker has the time from which the server may grant locks. In a new marker, that time is after the server started,
 * so the script leaves a new marker alone. It deletes at most one marker per restart, and has no reply. Needs Redis
 * 6.2. O(1).
 */
export const DROP_RESTORED_MARKER = defineScript('drop-restored-marker', {
  skipsMasterCheck: false,
  lua: lua`
    -- Deletes the node ID of a server of a quorum that has restarted from a snapshot, so that it is quarantined.

    local marker = KEYS[1] -- holds '<node ID> opens <end of the quarantine> ttl <longest lease>'
    ${luaConstants({ RECENT_START_MS })}

    local opensAt = string.match(redis.call('GET', marker) or '', ' opens (%d+)')
    if not opensAt then return end

    ${READ_SERVER_INFO}

    local wasOpenBeforeStart = tonumber(opensAt) < startedAt
    local hasLoadedSnapshot = infoField(redis.pcall('INFO', 'persistence'), 'aof_enabled') == '0'
    if wasOpenBeforeStart and hasLoadedSnapshot and now - startedAt < RECENT_START_MS then redis.call('DEL', marker) end
  `,
});
