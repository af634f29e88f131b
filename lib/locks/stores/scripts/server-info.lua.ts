import { lua } from './lua-template.js';

/** The fields of `INFO server` with which a server proves that it has not restarted. */
export const SERVER_FIELDS = { runId: 'run_id', uptime: 'uptime_in_seconds', time: 'server_time_usec' } as const;

/**
 * Reads which server this is and when it started. Times are in ms, and `startedAt` is the beginning of the second in
 * which the server's process started. If the server does not report all that, `isIdentified` is false and both times
 * are 0.
 *
 * `INFO` runs inside a script, because some proxies close a connection that sends it. Needs Redis 6.2.
 *
 * Source of the fields: https://redis.io/docs/latest/commands/info
 *
 * @defines infoField, server, runId, uptime, nowUs, isIdentified, now, startedAt
 */
export const READ_SERVER_INFO = lua`
  local function infoField(info, name)
    return type(info) == 'string' and string.match(info, name .. ':(%S+)')
  end

  local server = redis.pcall('INFO', 'server')
  local runId, uptime = infoField(server, '${SERVER_FIELDS.runId}'), infoField(server, '${SERVER_FIELDS.uptime}')
  local nowUs = infoField(server, '${SERVER_FIELDS.time}')
  local isIdentified = runId and uptime and nowUs

  local now = isIdentified and math.floor(tonumber(nowUs) / 1000) or 0
  local startedAt = isIdentified and (math.floor(now / 1000) - tonumber(uptime)) * 1000 or 0
`;
