import type { RecordReply, StoredRecord } from '../../engine/store/record-store.interface.js';
import { defineScript, toInteger, type LockScript } from './define-script.js';
import { CLOCK_MS, READ_CLOCK } from './fencing.lua.js';
import { READ_RECORD_TEXT } from './job-record.lua.js';
import { lua } from './lua-template.js';

/** Splits a record into version and text. It must accept all that `WRITE_RECORD` does, or no write would succeed. */
const VERSION_AND_TEXT = /^(\d+) (.*)$/su;

/**
 * Reads the record of a job. Needs Redis 2.6.12. O(1).
 *
 * Replies `{ now, stored, isListed }`: the server's time in milliseconds, the record or an empty string, and 1 if that
 * record has not been removed.
 */
export const READ_RECORD: LockScript<RecordReply> = {
  ...defineScript('read-record', {
    skipsMasterCheck: false,
    lua: lua`
      -- Returns the server's time in ms, and the record of a job.

      -- KEYS[3] gives the time if TIME is refused and somebody has removed the expiry of the record.
      local job, removed = KEYS[1], KEYS[2]

      ${READ_RECORD_TEXT}
      ${READ_CLOCK}
      return { ${CLOCK_MS}, stored, record and 1 or 0 }
    `,
  }),
  keys: ['job', 'removed', 'fence'],
  decode(reply) {
    const [now, stored, isListed] = Array.isArray(reply) ? (reply as unknown[]) : [];
    const time = toInteger(now);
    const record = decodeRecord(String(stored));
    return { now: time, record, isRemoved: record !== null && toInteger(isListed) === 0 };
  },
};

function decodeRecord(stored: string): StoredRecord | null {
  const [, version, text] = VERSION_AND_TEXT.exec(stored) ?? [];
  return text === undefined ? null : { version: Number(version), text };
}
