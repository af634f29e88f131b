import { GRANT_MS } from '../../../api/constants.js';
import type {
  RenewOutcome,
  RenewQuantumOutcome,
  RenewQuantumRequest,
} from '../../engine/store/lock-store.interface.js';
import { defineLockScript, toInteger, withMinToken, type LockScript, type ScriptArgs } from './define-script.js';
import { fenceTtlFor, ISSUE_TOKENS, issueTokens, READ_CLOCK } from './fencing.lua.js';
import { HOLDERS, LOSS_REPLIES, READ_HOLDERS, RETURN_LOSS } from './holders.lua.js';
import { EXTEND_LEASE } from './lease.lua.js';
import { EXCESS_MS, POLLER, RESERVATION_MS } from './lock-format.js';
import { lua, luaConstants } from './lua-template.js';
import { DECLARE_GRANTED, GIVE_OUT, NO_INBOX, WAKE_FIRST } from './queue.lua.js';
import { noteLease } from './quorum.lua.js';
import { DROP_OFFERS } from './reclaims.lua.js';
import { refuseOnReplica } from './replica.lua.js';
import { READ_STORED_FOR_HOLDER } from './stored-value.lua.js';

const REPLIES = { RENEWED: 1, LONGER: 2, ...LOSS_REPLIES, WANTED: -3 } as const;

/**
 * Replies `LONGER` if the remaining lease (`leaseLeft`) far exceeds the requested `wantedMs`, otherwise `RENEWED`.
 *
 * @reads leaseLeft, wantedMs, LONGER, RENEWED
 * @defines isClearlyLonger, EXCESS_MS, GRANT_MS
 */
const RETURN_RENEWED = lua`
  ${luaConstants({ EXCESS_MS, GRANT_MS })}
  local isClearlyLonger = leaseLeft - wantedMs > EXCESS_MS and leaseLeft > GRANT_MS
  return isClearlyLonger and LONGER or RENEWED
`;

/** @reads key, fence, queue, minToken, shortens, stored, tokenCount, ttl, value, wantsQuantum, LONGER, RENEWED */
const FAST_PATH = lua`
  -- Fast path: the caller is the only holder, and nobody waits, or it does not matter who does.
  if stored == value and (not wantsQuantum or redis.pcall('ZCARD', queue) == 0) then
    if shortens then
      redis.call('PEXPIRE', fence, ${fenceTtlFor('ttl')})
      return redis.call('PEXPIRE', key, ttl) -- 1, which is RENEWED
    end

    ${EXTEND_LEASE}

    if not wantsQuantum then
      ${RETURN_RENEWED}
    end

    ${READ_CLOCK}
    ${issueTokens({ count: 'tokenCount', leaseMs: 'leaseMs', hasMinToken: true })}
    return token
  end
`;

/**
 * @reads queue, inbox, lookahead, minToken, now, shortens, tokenCount, ttl, value, wantsQuantum
 * @reads giveOut, issueTokens, msUntilAttempt, permitsOf, readHolders, removeHolder, writeHolders, EXPIRED, LONGER
 * @reads RENEWED, STOLEN, WANTED
 * @defines endsAt, holders, isClearlyLonger, leaseLeft, ownLease, wantedMs, EXCESS_MS, GRANT_MS, RESERVATION_MS
 */
const GENERAL_PATH = lua`
  -- The steps of the general path.
  ${luaConstants({ RESERVATION_MS })}
  local holders = readHolders()

  -- 1. Only a lease that still lasts is renewed.
  local ownLease = removeHolder(holders, value)
  if not ownLease then
    ${RETURN_LOSS}
  end

  -- 2. Refuse more time for local hand-overs if another process could use the lock meanwhile.
  if wantsQuantum then
    local position = 0
    while true do
      local found = redis.call('ZRANGE', queue, position, position, 'WITHSCORES')
      local entry, score = found[1], found[2]
      if not entry then break end

      local isOtherProcess = entry ~= inbox and entry ~= '${POLLER}' .. inbox
      if isOtherProcess and msUntilAttempt(entry, score) <= tonumber(lookahead) then return WANTED end
      position = position + 1
    end
  end

  -- 3. Set the new end of the lease.
  local leaseLeft, wantedMs = ownLease.endsAt - now, tonumber(ttl)
  local endsAt = shortens and now + wantedMs or math.max(now + wantedMs, ownLease.endsAt)
  holders[#holders + 1] = { value = value, endsAt = endsAt }

  if wantsQuantum then
    local leaseMs = writeHolders(holders)
    return issueTokens(tokenCount, leaseMs, minToken)
  end

  -- 4. A permit may have become free without a release, because the lease of another holder has ended.
  pcall(giveOut, holders, RESERVATION_MS)
  writeHolders(holders)

  if shortens then return RENEWED end
  ${RETURN_RENEWED}
`;

/**
 * Renews a lease, so that it lasts `ttl` from now, if the lock still holds `value`. It never creates a key, and only
 * shortens a lease if the holder says so. It also gives out free permits, such as that of a holder whose lease has
 * ended.
 *
 * Needs Redis 6.2. O(1) for a lock with one holder, otherwise O(h) for h holders.
 *
 * Replies `RENEWED`, or `LONGER` if the lease outlasts `ttl` by more than `EXCESS_MS`, and exceeds `GRANT_MS`. Replies
 * `EXPIRED` if the lease is gone, and `STOLEN` if the key holds another value, which is not changed.
 */
export const RENEW: LockScript<RenewOutcome> = defineLockScript('renew', {
  summary: 'Renews a lease. Returns a code, or the first fencing token of the next quantum if the caller wants one.',
  keys: ['key', 'fence', 'queue', 'offers'],
  usesMarker: true,
  args: {
    value: "the holder's value",
    ttl: 'how long the lease is to last from now, in ms',
    shorten: '1 if the lease may get shorter, otherwise 0',
    tokenCount: 'how many fencing tokens the next quantum needs; 0 for a plain renewal',
    lookahead: 'a poller counts as waiting if it polls within this many ms; with -1, nobody counts',
    inbox: 'the channel of the calling process, which does not wait for itself',
    minToken: 'the least fencing token; only passed to a server of a quorum',
  },
  replies: REPLIES,
  isUrgent: true,
  // If a former master has executed the renewal, the process sends it again to the new master.
  skipsMasterCheck: true,
  gracePrelude: DROP_OFFERS,
  body: lua`
    ${noteLease('ttl')}

    ${READ_STORED_FOR_HOLDER}

    local shortens, wantsQuantum = shorten == '1', tokenCount ~= '0'

    -- The first process in the queue may sleep until the old end of the lease.
    if shortens then
      ${WAKE_FIRST}
    end

    ${FAST_PATH}

    ${refuseOnReplica('key', 'stored')}

    -- The general path. Its functions come first; its steps are at the end of the script.
    ${DECLARE_GRANTED}
    ${READ_CLOCK}
    ${HOLDERS}

    ${READ_HOLDERS}

    ${ISSUE_TOKENS}

    ${GIVE_OUT}

    ${GENERAL_PATH}
  `,
  decode(reply, isResent): RenewOutcome {
    if (reply === REPLIES.RENEWED) return isResent ? 'resent' : 'renewed';
    if (reply === REPLIES.LONGER) return 'longer';
    return reply === REPLIES.EXPIRED ? 'expired' : 'stolen';
  },
});

/**
 * The renew script, called when a process wants to go on passing the lock among its own callers (the next quantum). It
 * also issues fencing tokens, and replies with the first. If another process is waiting, it changes nothing and replies
 * `WANTED`.
 *
 * It is never resent or held back, because it could then extend a lease that its holder has shortened since.
 */
export const RENEW_QUANTUM: LockScript<RenewQuantumOutcome> = {
  ...RENEW,
  isIdempotent: false,
  isUrgent: false,
  inGrace: 'fails',
  // This call issues fencing tokens, so its reply has to wait for the check that the server is still the master.
  skipsMasterCheck: false,
  decode(reply): RenewQuantumOutcome {
    const code = toInteger(reply);
    if (code > 0) return { status: 'kept', fencingToken: code };
    if (code === REPLIES.WANTED) return { status: 'wanted' };
    return { status: code === REPLIES.EXPIRED ? 'expired' : 'stolen' };
  },
};

export function encodeRenew(value: string, ttl: number, shortens: boolean): ScriptArgs {
  const tokenCount = '0';
  const lookahead = '0';
  return [value, String(ttl), shortens ? '1' : '0', tokenCount, lookahead, NO_INBOX];
}

export function encodeRenewQuantum(request: RenewQuantumRequest, inbox: string): ScriptArgs {
  const { value, ttl, tokens, lookaheadMs, minToken } = request;
  const shorten = '0';
  return withMinToken([value, String(ttl), shorten, String(tokens), String(lookaheadMs), inbox], minToken);
}
