import type { RecordWrite, WriteOutcome } from '../../engine/store/record-store.interface.js';
import { defineLockScript, type ScriptArgs } from './define-script.js';
import { READ_RECORD_TEXT } from './job-record.lua.js';

const WRITTEN = 1;
const OUTDATED = 0;
const EARLY = -1;

/** Writes the record of a job, as `RecordStore.write()` describes. Needs Redis 5. O(1). */
export const WRITE_RECORD = defineLockScript('write-record', {
  keys: ['job'],
  args: ['version', 'text', 'ttl', 'notBefore'],
  lua: /* lua */ `local key = job
${READ_RECORD_TEXT}

local storedVersion = string.match(stored, '^(%d+) ')
if storedVersion and tonumber(storedVersion) > tonumber(version) then return ${OUTDATED} end
if now < tonumber(notBefore) then return ${EARLY} end

redis.call('SET', key, version .. ' ' .. text, 'PX', ttl)
return ${WRITTEN}
`,
  decode(reply): WriteOutcome {
    if (reply === WRITTEN) return 'written';
    return reply === EARLY ? 'early' : 'outdated';
  },
});

export function encodeWrite({ version, text, ttl, notBefore }: RecordWrite): ScriptArgs {
  return [String(version), text, String(Math.ceil(ttl)), String(notBefore)];
}
