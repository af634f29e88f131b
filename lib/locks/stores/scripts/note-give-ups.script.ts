import { GIVE_UPS_KEPT_MS, type GiveUpNote } from '../../engine/store/give-up-store.interface.js';
import type { StoredLock } from '../../engine/store/lock-store.interface.js';
import { defineLockScript, toInteger, type LockScript, type ScriptArgs } from './define-script.js';
import { CLOCK_MS, READ_CLOCK } from './fencing.lua.js';
import { decodeInspected } from './inspect.script.js';
import { OWNER_PATTERN } from './lock-format.js';
import { lua } from './lua-template.js';
import { refuseOnReplica } from './replica.lua.js';
import { DESCRIBE_LOCK, READ_STORED } from './stored-value.lua.js';

/**
 * Adds to the note of a lock's current hold, or only reads it if there are no arguments. Needs Redis 6.2. O(1).
 *
 * A note is `<callers> <1 if a listener is late> <start of the hold in ms> <hold ID>`. The ID is a hash of the lock's
 * value and its last fencing token, so a note counts for no later hold, and no release has to remove it.
 *
 * Replies nil if the lock is free. Otherwise replies like `INSPECT`, followed by the note's first two fields and
 * the ms for which the hold has lasted, if it has a note.
 */
export const NOTE_GIVE_UPS: LockScript<StoredLock | null> = {
  ...defineLockScript('note-give-ups', {
    summary: 'Counts the callers that gave up during the current hold of a lock. Returns the lock and that count.',
    keys: ['key', 'queue', 'fence', 'note'],
    args: {
      added: 'how many callers have given up',
      agoMs: 'how long ago the first of them did',
      listeners: 'how many listeners wait; the count is at least this',
      isLate: '1 if a listener has waited for long',
    },
    skipsMasterCheck: true,
    isIdempotent: false,
    // Do not reconnect if this script fails. A new session makes the engine renew all leases, which a note is not
    // worth.
    expectsErrors: true,
    body: lua`
      ${READ_STORED}

      ${refuseOnReplica('key', 'stored')}

      if not stored or stored == OTHER_DATA then return false end

      ${DESCRIBE_LOCK}
      ${READ_CLOCK}
      local now = ${CLOCK_MS}

      -- The value of a shared lock changes with each renewal. Its token only changes with a new holder.
      local isShared = string.find(stored, '^%.%d+%.')
      local holdId = redis.sha1hex((isShared and '' or stored) .. ' ' .. (lastToken or ''))
      local callers, late, since, notedId = string.match(redis.call('GET', note) or '', '^(%d+) (%d) (%d+) (%w+)$')

      if notedId == holdId then
        callers, since = tonumber(callers), tonumber(since)
      elseif added then
        -- A fencing token is the time at which its holder got the lock, in microseconds, so it dates the hold. Another
        -- program's lock has no token, so its hold counts from the first give-up in this note.
        local token = (isShared or string.find(stored, '${OWNER_PATTERN}')) and tonumber(lastToken or '')
        callers, late = 0, '0'
        since = token and math.min(now, math.floor(token / 1000)) or now - tonumber(agoMs)
      else
        return description
      end

      if added then
        local isOfThisHold = since <= now - tonumber(agoMs)
        if isOfThisHold then
          callers = math.max(callers + tonumber(added), tonumber(listeners))
          if isLate == '1' then late = '1' end
        end

        local fields = { string.format('%.0f', callers), late, string.format('%.0f', since), holdId }
        redis.call('DEL', note) -- a server with full memory refuses a script that begins with SET
        redis.call('SET', note, table.concat(fields, ' '), 'PX', '${GIVE_UPS_KEPT_MS}')
      end

      description[6], description[7], description[8] = callers, late, now - since
      return description
    `,
    decode: toInteger,
  }),
  decode(reply) {
    const lock = decodeInspected(reply);
    if (lock === null) return null;

    const [callers, late, heldMs = 0] = (reply as unknown[]).slice(5).map(Number);
    return callers === undefined ? lock : { ...lock, giveUps: { callers, hasLateListener: late === 1, heldMs } };
  },
};

export function encodeNote({ callers, agoMs, listeners, hasLateListener }: GiveUpNote): ScriptArgs {
  return [String(callers), String(agoMs), String(listeners), hasLateListener ? '1' : '0'];
}
