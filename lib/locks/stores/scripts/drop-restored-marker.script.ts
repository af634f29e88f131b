import { defineScript } from './define-script.js';
import { lua, luaConstants } from './lua-template.js';
import { READ_SERVER_INFO } from './server-info.lua.js';

/**
 * The marker is only deleted if the server started within this time. A holder's process reconnects within seconds. So
 * if no process has noticed the restart by then, a quarantine would protect no holder, and could only make the quorum
 * unavailable.
 */
const RECENT_START_MS = 60_000;

/**
 * Deletes a quorum server's marker if the server has loaded it from a snapshot. A snapshot lacks the latest locks, so
 * such a server has to be quarantined like one that restarts empty. A server with an append-only file is trusted.
 *
 * A new marker's opening time is later than the server's start, so the script leaves it alone, and deletes at most one
 * marker per restart. It has no reply. Needs Redis 6.2. O(1).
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
