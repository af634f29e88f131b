import { REPORT_KEPT_MS } from '../../engine/store/lock-store.interface.js';
import { defineScript, type LockScript } from './define-script.js';
import { CLOCK_MS, READ_CLOCK } from './fencing.lua.js';
import { lua, luaConstants } from './lua-template.js';
import { refuseSetOnReplica } from './replica.lua.js';

/**
 * Implements `LockStore.exchangeReports()`. The reports are in a sorted set, because the documented permissions allow
 * no command that reads a whole hash. Each member is `<process ID> <text>`, and its score is the time of its last
 * write. Needs Redis 6.2. O(n) in the size of all reports. It runs with the keys of no lock.
 *
 * Replies with the members of the other processes.
 */
export const EXCHANGE_REPORTS: LockScript<Map<string, string>> = {
  ...defineScript('exchange-reports', {
    skipsMasterCheck: true,
    // Do not reconnect if this script fails. A new session makes the engine renew all leases, which a report is not
    // worth.
    expectsErrors: true,
    lua: lua`
      -- Replaces what one process reports about its stalled transactions. Returns the reports of the others.

      local stalls = KEYS[1]
      local prefix = ARGV[1] .. ' ' -- the ID of the process
      local text = ARGV[2] -- its report, or an empty string to remove it
      ${luaConstants({ REPORT_KEPT_MS })}

      ${READ_CLOCK}
      local now = ${CLOCK_MS}

      ${refuseSetOnReplica('stalls')}

      local others = {}
      local stored = redis.call('ZRANGE', stalls, '0', '-1', 'WITHSCORES')
      for i = 1, #stored, 2 do
        local isOwn = string.sub(stored[i], 1, #prefix) == prefix
        if isOwn or math.abs(now - tonumber(stored[i + 1])) >= REPORT_KEPT_MS then
          redis.call('ZREM', stalls, stored[i])
        else
          others[#others + 1] = stored[i]
        end
      end

      if text ~= '' then
        redis.call('ZADD', stalls, string.format('%.0f', now), prefix .. text)
        redis.call('PEXPIRE', stalls, REPORT_KEPT_MS)
      end
      return others
    `,
  }),
  keys: ['stalls'],
  decode(reply) {
    const members = Array.isArray(reply) ? reply.map(String) : [];
    return new Map(members.map((each) => [each.slice(0, each.indexOf(' ')), each.slice(each.indexOf(' ') + 1)]));
  },
};
