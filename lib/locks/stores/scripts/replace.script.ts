import type { LeaseChange, ReplaceOutcome } from '../../engine/store/lock-store.interface.js';
import { defineLockScript, toInteger, type LockScript, type ScriptArgs } from './define-script.js';
import { fenceTtlFor, issueTokens, READ_CLOCK } from './fencing.lua.js';
import { lua } from './lua-template.js';
import { WAKE_FIRST } from './queue.lua.js';
import { refuseOnReplica } from './replica.lua.js';
import { READ_STORED } from './stored-value.lua.js';
import { decodeTaken, ENCODE_TAKEN, TAKEN_REPLIES } from './taken.lua.js';

/** `FREE` has the same code as `WRONG_TYPE`. Either way, the lock that the caller wanted to continue is gone. */
const REPLIES = { FREE: 0, ...TAKEN_REPLIES } as const;

/**
 * Replaces a lock's value, so that a caller can take over a lock that was handed off, or undo the takeover. It also
 * succeeds if the key holds the new value already, so the command may be resent. Needs Redis 6.2. O(1).
 *
 * Replies `{ token, ms }`: a new fencing token, and what was left of the lease. Otherwise replies `FREE`, or one of
 * `TAKEN_REPLIES`.
 */
export const REPLACE: LockScript<ReplaceOutcome> = {
  ...defineLockScript('replace', {
    summary: 'Replaces the value of a lock. Returns a new fencing token and what was left of the lease, or a code.',
    keys: ['key', 'fence', 'queue'],
    args: {
      oldValue: 'the value that the key has to hold',
      newValue: 'the value that replaces it',
      ttl: 'the ms that the lease lasts at least; if negative, the ms that it lasts at most',
      tokenCount: 'how many fencing tokens to issue',
    },
    replies: REPLIES,
    isRepeatedAtExit: true,
    skipsMasterCheck: false,
    inGrace: 'waits',
    body: lua`
      ${READ_CLOCK}
      ${READ_STORED}

      ${refuseOnReplica('key', 'stored')}

      if not stored then return FREE end
      if stored ~= oldValue and stored ~= newValue then
        ${ENCODE_TAKEN}
        return takenReply
      end

      local leaseLeft, wantedMs = redis.call('PTTL', key), tonumber(ttl)
      local leaseMs = math.max(1, wantedMs, leaseLeft)
      if wantedMs < 0 then leaseMs = math.min(leaseMs, -wantedMs) end

      -- PEXPIRE comes first, because a server with full memory refuses a script that begins with SET.
      redis.call('PEXPIRE', fence, ${fenceTtlFor('leaseMs')})
      redis.call('SET', key, newValue, 'PX', leaseMs)

      -- The first process in the queue may sleep until the old end of the lease.
      if leaseMs < leaseLeft then
        ${WAKE_FIRST}
      end

      ${issueTokens({ count: 'tokenCount', leaseMs: 'leaseMs', hasMinToken: false })}
      return { token, leaseLeft }
    `,
    decode: toInteger,
  }),
  decode(reply, isResent) {
    if (Array.isArray(reply)) {
      return { status: 'replaced', fencingToken: toInteger(reply[0]), left: toInteger(reply[1]) };
    }

    const code = toInteger(reply);
    return code === REPLIES.FREE ? { status: 'free' } : decodeTaken(code, isResent);
  },
};

export function encodeReplace(from: string, value: string, change: LeaseChange): ScriptArgs {
  const ttl = 'minTtl' in change ? change.minTtl : -change.maxTtl;
  const tokenCount = '1';
  return [from, value, String(ttl), tokenCount];
}
