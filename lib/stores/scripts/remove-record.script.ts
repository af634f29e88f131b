import { defineLockScript, type ScriptArgs } from './define-script.js';
import { CLOCK_MS, READ_CLOCK } from './fencing.lua.js';
import { lua } from './lua-template.js';

/**
 * Removes the record of a job, as `RecordStore.remove()` describes. Needs Redis 2.6.12. O(1).
 *
 * Replies 1 if there was a record, and otherwise 0.
 */
export const REMOVE_RECORD = defineLockScript('remove-record', {
  summary: 'Deletes the record of a job. A copy stays for as long as one of its ticks could begin again.',
  keys: ['job', 'removed'],
  args: { defaultMs: 'how long after its tick the copy stays, if the record does not say' },
  skipsMasterCheck: false,
  body: lua`
    local record = redis.pcall('GET', job) -- data of another type is deleted too
    local recordLeft = redis.pcall('PTTL', job)

    -- DEL comes first, because a server with full memory refuses a script that begins with SET.
    local deleted = redis.call('DEL', job)
    if type(record) ~= 'string' then return deleted end

    local version, text = string.match(record, '^(%d+) (.*)')
    if not version then return deleted end

    local function leaveTrace()
      ${READ_CLOCK}

      local tick = string.match(text, '"tick":(%d+)')
      local keepUntil = string.match(text, '"keepUntil":(%d+)') or (tick and tick + defaultMs) or 0
      local ttl = math.min(keepUntil - (${CLOCK_MS}), recordLeft)
      if ttl > 0 then
        redis.call('SET', removed, string.format('%.0f', version + 1) .. ' ' .. text, 'PX', string.format('%.0f', ttl))
      end
    end

    -- An operator may have the right to delete keys, but not to run PTTL or SET. Without TIME, even the clock needs SET.
    -- The record is gone either way.
    pcall(leaveTrace)
    return deleted
  `,
  decode: (reply) => reply === 1,
});

export function encodeRemove(defaultMs: number): ScriptArgs {
  return [String(Math.ceil(defaultMs))];
}
