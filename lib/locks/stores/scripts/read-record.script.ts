import type { RecordReply, StoredRecord } from '../../engine/store/record-store.interface.js';
import { defineScript, toInteger, type LockScript } from './define-script.js';
import { CLOCK_MS, READ_CLOCK } from './fencing.lua.js';
import { READ_RECORD_TEXT } from './job-record.lua.js';
import { lua, luaConstants } from './lua-template.js';
import { READ_SERVER_INFO } from './server-info.lua.js';

/** Splits a record into version and text. It must accept all that `WRITE_RECORD` does, or no write would succeed. */
const VERSION_AND_TEXT = /^(\d+) (.*)$/su;

/** How long the note in the key `intact` lives. A read renews it after half that time. */
const NOTE_MS = 86_400_000;

/**
 * Reads the record of a job. Needs Redis 6.2. O(1).
 *
 * Replies `{ now, stored, isListed, intactSince }`: the server's time in milliseconds, the record or an empty string, 1
 * if that record has not been removed, and the time since which the server has lost no write.
 *
 * For most servers, that time follows from their uptime. A former replica does not report when it became the master,
 * and some servers refuse `INFO`. There, the first read leaves the note `<identity> <time>`. A snapshot or a replica
 * has that note too, but under the identity of the former server.
 *
 * Without `INFO`, the identity comes from the address of a Lua table, which the operating system randomizes for each
 * process. `SCRIPT FLUSH` may change it too, and then counts as a restart.
 */
export const READ_RECORD: LockScript<RecordReply> = {
  ...defineScript('read-record', {
    skipsMasterCheck: false,
    lua: lua`
      -- Returns the server's time in ms, and the record of a job.

      -- KEYS[3] gives the time if TIME is refused and somebody has removed the expiry of the record.
      local job, removed, intact = KEYS[1], KEYS[2], KEYS[4]
      ${luaConstants({ NOTE_MS })}

      ${READ_RECORD_TEXT}
      ${READ_SERVER_INFO}
      ${READ_CLOCK}
      now = ${CLOCK_MS}
      local isListed = record and 1 or 0

      -- second_repl_offset changes with each promotion of a replica. If it is -1, the server was never promoted, so it
      -- has lost no write since its start, which was within a second of startedAt.
      local promotion = isIdentified and infoField(redis.pcall('INFO', 'replication'), 'second_repl_offset')
      if promotion == '-1' then return { now, stored, isListed, math.min(now, startedAt + 1000) } end

      local identity = promotion and runId .. '/' .. promotion or redis.sha1hex(tostring(redis))
      local notedIdentity, since = string.match(redis.call('GET', intact) or '', '^(%S+) (%d+)$')
      local isNoted = notedIdentity == identity
      if not isNoted then since = string.format('%.0f', now) end
      if record and (not isNoted or redis.call('PTTL', intact) < NOTE_MS / 2) then
        redis.pcall('SET', intact, identity .. ' ' .. since, 'PX', NOTE_MS) -- a server with full memory refuses this
      end
      return { now, stored, isListed, math.min(now, tonumber(since)) }
    `,
  }),
  keys: ['job', 'removed', 'fence', 'intact'],
  decode(reply) {
    const [now, stored, isListed, intactSince] = Array.isArray(reply) ? (reply as unknown[]) : [];
    const record = decodeRecord(String(stored));
    const isRemoved = record !== null && toInteger(isListed) === 0;
    return { now: toInteger(now), record, isRemoved, intactSince: toInteger(intactSince) };
  },
};

function decodeRecord(stored: string): StoredRecord | null {
  const [, version, text] = VERSION_AND_TEXT.exec(stored) ?? [];
  return text === undefined ? null : { version: Number(version), text };
}
