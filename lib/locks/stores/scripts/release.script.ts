import { GRANT_MS } from '../../../api/constants.js';
import type { ReleaseOutcome } from '../../../api/interfaces/lock.interface.js';
import { SILENT_RELEASE_MS, type ReleaseHints } from '../../engine/store/lock-store.interface.js';
import { defineLockScript, type ScriptArgs } from './define-script.js';
import { ISSUE_TOKENS, issueTokens, READ_CLOCK, SHORTEN_FENCE } from './fencing.lua.js';
import { HOLDERS, LOSS_REPLIES, READ_HOLDERS, REMOVE_RESERVATION, RETURN_LOSS } from './holders.lua.js';
import { FENCE_RETENTION_MS } from './lock-format.js';
import { lua, luaConstants } from './lua-template.js';
import { DECLARE_GRANTED, GIVE_OUT, leaveQueue, publishGrant, WAKE_FIRST } from './queue.lua.js';
import { noteLease } from './quorum.lua.js';
import { DROP_OFFERS } from './reclaims.lua.js';
import { refuseOnReplica } from './replica.lua.js';
import { READ_STORED_FOR_HOLDER } from './stored-value.lua.js';

const REPLIES = { RELEASED: 1, ...LOSS_REPLIES } as const;

/** If a lock was held this long, its release also wakes `EXTRA_WAKE_UPS` processes behind the first in the queue. */
const LONG_HOLD_MS = 2_000;
const EXTRA_WAKE_UPS = 8;

/** Performance: only a long lease needs `SHORTEN_FENCE`, which costs the server 3 % of its work for a free lock. */
const MAY_BE_LONG = '1';

const NO_HINTS: ReleaseHints = { heldFor: 0, longestTtl: Infinity };

/**
 * The fast paths for an exclusive lock. They skip the list of holders, so support for shared locks costs nothing here.
 *
 * @reads key, fence, queue, offers, heldFor, inbox, keepFor, mayBeLong, stored, value, EXPIRED, RELEASED
 * @defines isLeavingQueue, isPlainRelease, probeReply, GRANTED
 */
const FAST_PATHS = lua`
  local isLeavingQueue = inbox ~= nil
  local isPlainRelease = stored == value and keepFor == '0' and not isLeavingQueue

  -- Fast path: the only holder releases the lock, and nobody waits.
  if isPlainRelease and redis.pcall('ZCARD', queue) == 0 then
    if mayBeLong then
      ${SHORTEN_FENCE}
    end
    redis.call('DEL', key)
    return RELEASED
  end

  ${refuseOnReplica('key', 'stored')}

  if not stored and not isLeavingQueue then return EXPIRED end

  -- The first process may be dead or frozen while the others sleep. After a long hold, waking some costs little.
  if tonumber(heldFor) >= ${LONG_HOLD_MS} then
    local entriesBehind = redis.pcall('ZRANGE', queue, 1, ${EXTRA_WAKE_UPS})
    for _, entry in ipairs(entriesBehind) do redis.pcall('PUBLISH', entry, key) end
  end

  -- Fast path: hand the lock to the first process in the queue. That works if the process wants an exclusive lock, has
  -- left its value in the queue, and listens on its channel.
  ${DECLARE_GRANTED}
  if isPlainRelease then
    -- These two commands fail if another program has stored its data in their keys.
    local nextInbox = redis.pcall('ZRANGE', queue, '0', '0')[1]
    local nextOffer = nextInbox and redis.pcall('HGET', offers, nextInbox)
    if type(nextOffer) ~= 'string' then nextOffer = '' end

    -- A value that begins with a dot is for a shared lock, and does not match.
    local tokenCount, nextValue, attempt = string.match(nextOffer, '^(%d+) ([^.%s]%S*) (%S+)$')
    local receivers = nextValue and redis.pcall('PUBLISH', nextInbox, GRANTED)
    if type(receivers) == 'number' and receivers > 0 then
      ${READ_CLOCK}
      ${leaveQueue('nextInbox')}

      ${issueTokens({ count: 'tokenCount', leaseMs: GRANT_MS, hasMinToken: false })}

      ${publishGrant({ inbox: 'nextInbox', value: 'nextValue', attempt: 'attempt' })}
      redis.call('SET', key, nextValue, 'PX', '${GRANT_MS}')
      return RELEASED
    end
  end
`;

/**
 * @reads key, fence, queue, offers, heldFor, inbox, isLeavingQueue, keepFor, now, stored, value
 * @reads giveOut, permitsOf, readHolders, removeHolder, removeReservation, writeHolders, EXPIRED, RELEASED, STOLEN
 * @defines firstHolder, holders, isAboutToExpire, isEndUnknown, isOnlyKept, keepMs, leaseMs, mustWakeFirst
 * @defines wasFirstInQueue, wasHolder, wasOnlyHolder, wasUnused
 * @defines FENCE_RETENTION_MS, SILENT_RELEASE_MS
 */
const GENERAL_PATH = lua`
  -- The steps of the general path.
  ${luaConstants({ SILENT_RELEASE_MS, FENCE_RETENTION_MS })}

  -- An empty value means that the caller has none. It must not match another program's lock with an empty value.
  local wasOnlyHolder = value ~= '' and stored == value
  local holders = wasOnlyHolder and {} or readHolders()

  -- 1. Remove the process from the queue, and free any permit that is reserved for it.
  local wasFirstInQueue = false
  if isLeavingQueue then
    wasFirstInQueue = redis.pcall('ZRANGE', queue, 0, 0)[1] == inbox
    ${leaveQueue('inbox')}
    removeReservation(holders)
  end

  -- 2. Remove the caller from the holders. If the key is to stay taken, its lease ends after keepFor instead.
  local wasHolder = wasOnlyHolder or (value ~= '' and removeHolder(holders, value))
  if not wasHolder and not isLeavingQueue then
    ${RETURN_LOSS}
  end

  local keepMs = tonumber(keepFor)
  if wasHolder and keepMs > 0 then holders[#holders + 1] = { value = value, endsAt = now + keepMs } end

  -- 3. If the lock stays taken, the first process in the queue has to know until when. It is woken if it has just
  -- become the first, or if the end of the lease has changed. A silent release wakes nobody, so a process that leaves
  -- during one may be the only one that knows of it.
  local firstHolder = holders[1]
  local isAboutToExpire = firstHolder and firstHolder.endsAt <= now + SILENT_RELEASE_MS
  local isEndUnknown = wasFirstInQueue or keepMs > SILENT_RELEASE_MS or (isLeavingQueue and isAboutToExpire)
  local mustWakeFirst = firstHolder and isEndUnknown

  -- 4. Serve the waiting processes. If the lock was free, or was handed to the leaving process, it is only kept free
  -- for the next process. An unused hand-over may have kept the others waiting already, and a second one could do so
  -- again.
  local wasUnused = isLeavingQueue and (not stored or wasOnlyHolder)
  pcall(giveOut, holders, tonumber(heldFor), nil, wasUnused)
  local leaseMs = writeHolders(holders)
  if mustWakeFirst then
    ${WAKE_FIRST}
  end

  -- 5. If the key is only kept, nobody works under it. The inspect script sees that from the token's longer expiry.
  local isOnlyKept = wasHolder and #holders == 1 and holders[1].value == value
  if isOnlyKept then redis.call('PEXPIRE', fence, leaseMs + FENCE_RETENTION_MS) end

  return wasHolder and RELEASED or EXPIRED
`;

/**
 * Releases a holder's lock, or removes a process from the queue along with the value that it has left there. The
 * process that has waited longest then gets the lock. If no process is waiting, the next attempt gets it.
 *
 * With `keepFor`, the key stays taken for that long, and the first process is woken to learn when to try again. With
 * `SILENT_RELEASE_MS` nobody is woken, which leaves the lock to programs that do not queue.
 *
 * Needs Redis 6.2. O(1) for a lock with one holder for which nobody waits.
 *
 * Replies `RELEASED`, `EXPIRED` if the lease is gone, or `STOLEN` if the key holds another value, which is not changed.
 */
export const RELEASE = defineLockScript('release', {
  summary: 'Releases a lock, or takes a process out of its queue. Then serves the processes that wait.',
  keys: ['key', 'queue', 'offers', 'fence'],
  usesMarker: true,
  args: {
    value: "the holder's value, or the one that the leaving process has offered, or ''",
    heldFor: 'how long the process had the lock, in ms; a poller is served if it polls within that time',
    mayBeLong: `passed unless the lease is known to last at most ${FENCE_RETENTION_MS} ms`,
    keepFor: 'the ms for which the key stays taken; 0, the default, releases it now',
    inbox: 'the channel of the process; only passed if it leaves the queue',
  },
  replies: REPLIES,
  isRepeatedAtExit: true,
  // If a former master has executed the release, the process sends it again to the new master.
  skipsMasterCheck: true,
  gracePrelude: lua`
    ${DROP_OFFERS}

    -- In the grace period after a restart or a failover, a missing key does not prove that the lock was lost: the
    -- holder may have finished before it could restore its lease. So report the lock as released, as after a resend.
    EXPIRED = RELEASED
  `,
  body: lua`
    keepFor = keepFor or '0'

    ${noteLease('keepFor')}

    ${READ_STORED_FOR_HOLDER}

    ${FAST_PATHS}

    -- The general path. Its functions come first; its steps are at the end of the script.
    ${READ_CLOCK}
    ${HOLDERS}

    ${READ_HOLDERS}

    ${REMOVE_RESERVATION}

    ${ISSUE_TOKENS}

    ${GIVE_OUT}

    ${GENERAL_PATH}
  `,
  decode(reply, isResent): ReleaseOutcome {
    // After a lost connection, the client sends the command again. By then the first one may have removed the key, and
    // another process may hold it.
    if (reply === REPLIES.RELEASED || isResent) return 'released';
    return reply === REPLIES.EXPIRED ? 'expired' : 'stolen';
  },
});

export function encodeRelease(value: string, keepFor: number, { heldFor, longestTtl } = NO_HINTS): ScriptArgs {
  const endsShortLease = keepFor === 0 && longestTtl <= FENCE_RETENTION_MS;
  return endsShortLease ? [value, String(heldFor)] : [value, String(heldFor), MAY_BE_LONG, String(keepFor)];
}

/**
 * Encodes leaving the queue. Redis may have handed the lock to the process meanwhile, so the value that the process
 * left in the queue is released too.
 */
export function encodeLeaveQueue(inbox: string, offeredValue: string): ScriptArgs {
  const heldFor = '0';
  const keepFor = '0';
  return [offeredValue, heldFor, MAY_BE_LONG, keepFor, inbox];
}
