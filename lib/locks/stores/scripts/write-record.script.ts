import type { RecordWrite, WriteOutcome } from '../../engine/store/record-store.interface.js';
import { defineLockScript, type ScriptArgs } from './define-script.js';
import { READ_RECORD_TEXT } from './job-record.lua.js';
import { lua } from './lua-template.js';

const REPLIES = { WRITTEN: 1, OUTDATED: 0 } as const;

/** Writes the record of a job, as `RecordStore.write()` describes. Needs Redis 2.6.12. O(1). */
export const WRITE_RECORD = defineLockScript('write-record', {
  summary: 'Writes the record of a job, unless it has changed since it was read.',
  keys: ['job', 'removed'],
  args: {
    version: 'the version of the new record',
    text: 'the content of the record',
    ttl: 'how long the record is stored, in ms',
    base: 'a stored record with a greater version stays',
    staysRemoved: '1 to write the copy of a removed record',
  },
  replies: REPLIES,
  isRepeatedAtExit: true,
  skipsMasterCheck: false,
  body: lua`
    ${READ_RECORD_TEXT}

    local replacement = version .. ' ' .. text
    if stored == replacement then return WRITTEN end -- the command was sent again

    local storedVersion = string.match(stored, '^(%d+) ')
    if storedVersion and tonumber(storedVersion) > tonumber(base) then return OUTDATED end

    local function keepTrace(content, atLeastMs)
      local ms = math.max(atLeastMs, redis.call('PTTL', removed))
      redis.call('SET', removed, content, 'PX', string.format('%.0f', ms))
    end

    if staysRemoved == '1' then
      redis.call('DEL', job) -- a server of a quorum may have missed the removal
      keepTrace(replacement, tonumber(ttl))
      return WRITTEN
    end

    redis.call('SET', job, replacement, 'PX', ttl)
    if record then return WRITTEN end

    -- From now on, the trace misses the end of its run. That run must not count again if the new record is deleted.
    local head, tail = string.match(stored, '^(.*)"progress":(.*)')
    if head then keepTrace(head .. '"formerProgress":' .. tail, 1) end
    return WRITTEN
  `,
  decode: (reply): WriteOutcome => (reply === REPLIES.WRITTEN ? 'written' : 'outdated'),
});

export function encodeWrite({ version, text, ttl, base, staysRemoved }: RecordWrite): ScriptArgs {
  return [String(version), text, String(Math.ceil(ttl)), String(base), staysRemoved === true ? '1' : '0'];
}
