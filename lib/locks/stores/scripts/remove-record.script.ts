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
  keys: ['job', 'removed', 'intact'],
  args: { defaultMs: 'how long after its tick the copy stays, if the record does not say' },
  skipsMasterCheck: false,
  body: lua`
    local record = redis.pcall('GET', job)
    -- Data of another type is deleted too. After any other error, GET runs again, to fail the script.
    if type(record) == 'table' then
      record = not string.find(record.err, 'WRONGTYPE', 1, true) and redis.call('GET', job)
    end

    -- The tombstone is written first, so that a missing permission fails the script before the record is gone.
    local version, text = string.match(record or '', '^(%d+) (.*)')
    if version then
      ${READ_CLOCK}

      local tick = string.match(text, '"tick":(%d+)')
      local keepUntil = string.match(text, '"keepUntil":(%d+)') or (tick and tick + defaultMs) or 0
      local ttl = math.min(keepUntil - (${CLOCK_MS}), redis.call('PTTL', job))
      if ttl > 0 then
        redis.call('DEL', removed) -- a server with full memory refuses a script that begins with SET
        redis.call('SET', removed, string.format('%.0f', version + 1) .. ' ' .. text, 'PX', string.format('%.0f', ttl))
      end
    end

    redis.call('DEL', intact)
    return redis.call('DEL', job)
  `,
  decode: (reply) => reply === 1,
});

export function encodeRemove(defaultMs: number): ScriptArgs {
  return [String(Math.ceil(defaultMs))];
}
