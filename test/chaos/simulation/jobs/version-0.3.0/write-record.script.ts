import type { RecordWrite, WriteOutcome } from './record-store.interface.js';
import { defineLockScript, type ScriptArgs } from '../../../../../lib/stores/scripts/define-script.js';
import { READ_RECORD_TEXT } from './job-record.lua.js';
import { lua } from '../../../../../lib/stores/scripts/lua-template.js';

const REPLIES = { WRITTEN: 1, OUTDATED: 0, EARLY: -1 } as const;

/** Writes the record of a job, as `RecordStore.write()` describes. Needs Redis 5. O(1). */
export const WRITE_RECORD = defineLockScript('write-record', {
  summary: 'Writes the record of a job, unless a newer one is stored or it is too early.',
  keys: ['job'],
  args: {
    version: 'a stored record with a greater version stays',
    text: 'the content of the record',
    ttl: 'how long the record is stored, in ms',
    notBefore: "the earliest time for this write, in ms by the server's clock",
  },
  replies: REPLIES,
  body: lua`
    ${READ_RECORD_TEXT}

    local storedVersion = string.match(stored, '^(%d+) ')
    if storedVersion and tonumber(storedVersion) > tonumber(version) then return OUTDATED end
    if now < tonumber(notBefore) then return EARLY end

    redis.call('SET', job, version .. ' ' .. text, 'PX', ttl)
    return WRITTEN
  `,
  decode(reply): WriteOutcome {
    if (reply === REPLIES.WRITTEN) return 'written';
    return reply === REPLIES.EARLY ? 'early' : 'outdated';
  },
});

export function encodeWrite({ version, text, ttl, notBefore }: RecordWrite): ScriptArgs {
  return [String(version), text, String(Math.ceil(ttl)), String(notBefore)];
}
