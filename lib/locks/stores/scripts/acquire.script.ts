import type { AcquireOutcome, AcquireRequest } from '../../engine/store/lock-store.interface.js';
import { wrongType } from '../connection/redis-failure.js';
import { defineLockScript, toInteger, withMinToken, type LockScript, type ScriptArgs } from './define-script.js';
import { issueTokens, READ_CLOCK_UNLESS_FULL } from './fencing.lua.js';
import { EXTEND_LEASE } from './lease.lua.js';
import { lua } from './lua-template.js';
import { ADMIT_ATTEMPT } from './quorum.lua.js';
import { failIfReadOnly } from './replica.lua.js';
import { READ_STORED } from './stored-value.lua.js';
import { decodeTaken, RETURN_TAKEN, TAKEN_REPLIES } from './taken.lua.js';

/**
 * Acquires a free lock, and issues its fencing tokens. Needs Redis 6.2. O(1).
 *
 * If the key already holds `value`, the lock counts as acquired, and its lease lasts at least `ttl`. That happens when
 * a client resends the command after a lost reply, and when Redis has reserved the key for the caller's value or handed
 * the lock to the caller. This works even if the server's memory is full and it refuses `SET`.
 *
 * Replies with the first fencing token, which is positive, or with one of `TAKEN_REPLIES`. A quorum server sends the
 * latter as `{ reply, value of the key }`.
 */
export const ACQUIRE: LockScript<AcquireOutcome> = {
  ...defineLockScript('acquire', {
    summary: 'Acquires a free lock. Returns its first fencing token, or a code that says for how long it is taken.',
    keys: ['key', 'fence'],
    usesMarker: true,
    args: {
      value: 'the owner token and the metadata',
      ttl: 'the length of the lease, in ms',
      tokenCount: 'how many fencing tokens to issue',
      minToken: 'the least fencing token; only passed to a server of a quorum',
    },
    replies: TAKEN_REPLIES,
    skipsMasterCheck: false,
    inGrace: 'waits',
    body: lua`
      ${READ_CLOCK_UNLESS_FULL}

      ${ADMIT_ATTEMPT}

      local setReply = redis.pcall('SET', key, value, 'NX', 'PX', ttl)
      if not setReply or setReply.err then
        -- A replica may have stale data, and must not answer.
        ${failIfReadOnly('setReply')}

        ${READ_STORED}

        -- The lock is free, so the server has refused SET. It runs again, to fail the script with that error.
        if not stored then return redis.call('SET', key, value, 'NX', 'PX', ttl) end

        if stored ~= value then
          ${RETURN_TAKEN}
        end

        -- The caller holds the lock already: it has resent the command, has reserved the key, or was handed the lock.
        ${EXTEND_LEASE}
      end

      ${issueTokens({ count: 'tokenCount', leaseMs: 'ttl', hasMinToken: true })}
      return token
    `,
    decode: toInteger,
  }),
  decode(reply, isResent) {
    const hasHolder = Array.isArray(reply);
    const code = toInteger(hasHolder ? reply[0] : reply);
    if (code > 0) return { status: 'acquired', fencingToken: code, isResent };
    if (code === TAKEN_REPLIES.WRONG_TYPE) throw wrongType();

    const taken = decodeTaken(code, isResent);
    return hasHolder ? { ...taken, holder: String(reply[1]) } : taken;
  },
};

export function encodeAcquire({ value, ttl, tokens, minToken }: Omit<AcquireRequest, 'key'>): ScriptArgs {
  return withMinToken([value, String(ttl), String(tokens)], minToken);
}
