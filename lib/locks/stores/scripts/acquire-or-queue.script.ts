import type { AcquireRequest, QueueingRequest } from '../../engine/store/lock-store.interface.js';
import { ACQUIRE } from './acquire.script.js';
import { defineLockScript, toInteger, withMinToken, type ScriptArgs } from './define-script.js';
import { ISSUE_TOKENS, issueTokens, READ_CLOCK_UNLESS_FULL } from './fencing.lua.js';
import { HOLDERS, READ_HOLDERS, REMOVE_RESERVATION } from './holders.lua.js';
import { RESERVATION_MS, RESERVED } from './lock-format.js';
import { lua, luaConstants } from './lua-template.js';
import { DECLARE_GRANTED, GIVE_OUT, JOIN_QUEUE, leaveQueue, NO_INBOX, NO_OFFER, REMIND } from './queue.lua.js';
import { ADMIT_ATTEMPT } from './quorum.lua.js';
import { refuseOnReplica } from './replica.lua.js';
import { READ_STORED } from './stored-value.lua.js';
import { RETURN_TAKEN, TAKEN_REPLIES } from './taken.lua.js';

/** Passed as `nextPollIn` if the caller only tries once, and does not join the queue. */
const TRIES_ONCE = '-';

/**
 * @reads key, fence, queue, offers, marker, clock, inbox, minToken, nextPollIn, offer, stored, tokenCount, ttl, value
 * @reads NO_EXPIRY, OTHER_DATA, TAKEN, WRONG_TYPE
 * @defines isExclusive, probeReply, waits, joinQueue
 */
const FAST_PATHS = lua`
  local waits = nextPollIn ~= '${TRIES_ONCE}'

  -- Fast path: the caller wants the lock alone, and nobody holds it or waits for it.
  if not stored and not string.find(value, '^%.%d+%.') and redis.pcall('ZCARD', queue) == 0 then
    redis.call('SET', key, value, 'PX', ttl)
    ${issueTokens({ count: 'tokenCount', leaseMs: 'ttl', hasMinToken: true })}
    return token
  end

  ${refuseOnReplica('key', 'stored')}

  ${JOIN_QUEUE}

  -- Fast path: somebody else has the lock alone.
  local isExclusive = stored and not string.find(stored, '^%.%d+%.')
  if isExclusive and stored ~= value then
    local mayBeOwnReservation = waits and string.find(stored, '^${RESERVED}') and string.find(stored, inbox, 1, true)
    if not mayBeOwnReservation then
      if waits and stored ~= OTHER_DATA then joinQueue() end

      ${RETURN_TAKEN}
    end
  end
`;

/**
 * @reads queue, offers, marker, inbox, minToken, now, stored, tokenCount, ttl, value, waits
 * @reads giveOut, hasRoom, issueTokens, joinQueue, permitsOf, readHolders, remind, removeHolder, removeReservation
 * @reads writeHolders, NO_EXPIRY, TAKEN
 * @defines blocker, endsAt, fits, hasPermit, holders, mustYield, ownLease, permits, reservation, token
 * @defines RESERVATION_MS
 */
const GENERAL_PATH = lua`
  -- The steps of the general path.
  ${luaConstants({ RESERVATION_MS })}
  local holders, permits = readHolders(), permitsOf(value)

  -- 1. The caller has a permit already if one is reserved for it, or if its value is among the holders.
  local reservation = waits and removeReservation(holders)
  local ownLease = removeHolder(holders, value)
  local hasPermit = ownLease or (reservation and hasRoom(holders, permits))

  -- 2. Otherwise, the processes before it in the queue are served first. A quorum skips this step. Its servers may each
  -- have another process first, and if each kept the lock for that one, none would get a majority.
  local blocker
  if not hasPermit and not marker then
    local wasFree = not stored
    blocker = giveOut(holders, RESERVATION_MS, waits and inbox, wasFree)
  end

  -- 3. The caller is refused if there is no room, or if a process before it still waits and is not frozen.
  local fits = hasRoom(holders, permits)
  local mustYield = fits and blocker and remind(blocker) ~= 'frozen'
  if not hasPermit and (not fits or mustYield) then
    if waits then joinQueue() end
    writeHolders(holders)

    local firstEnd = math.huge
    for _, holder in ipairs(holders) do firstEnd = math.min(firstEnd, holder.endsAt) end
    if firstEnd == math.huge then return NO_EXPIRY end
    return TAKEN - 2 * math.max(0, firstEnd - now)
  end

  -- 4. The caller becomes a holder. A server with full memory refuses a script that begins with SET. That should only
  -- keep out new holders, so a caller that has its permit begins with ZREM.
  if hasPermit then
    ${leaveQueue('inbox')}
  end
  local endsAt = math.max(now + tonumber(ttl), ownLease and ownLease.endsAt or 0)
  holders[#holders + 1] = { value = value, endsAt = endsAt }
  local token = issueTokens(tokenCount, ttl, minToken)

  -- 5. There may be room for the processes behind it, too.
  if waits then
    ${leaveQueue('inbox')}
    giveOut(holders, RESERVATION_MS)
  end

  writeHolders(holders)
  return token
`;

/**
 * Acquires a lock, or a permit of a shared lock, without overtaking the queue. If there is no room, a process that
 * waits joins the queue. A free permit goes to the process that has waited longest, and a reserved one to the process
 * that it is reserved for. A caller whose value is among the holders keeps its permit.
 *
 * Needs Redis 6.2. O(h) for h holders, and O(log p) for p waiting processes. Replies like `ACQUIRE`.
 */
export const ACQUIRE_OR_QUEUE: typeof ACQUIRE = {
  ...defineLockScript('join', {
    summary:
      'Acquires a lock or joins its queue. Returns a fencing token, or a code that says for how long it is taken.',
    keys: ['key', 'fence', 'queue', 'offers'],
    usesMarker: true,
    args: {
      inbox: 'the channel of the calling process',
      value: 'the owner token and the metadata',
      ttl: 'the length of the lease, in ms',
      tokenCount: 'how many fencing tokens to issue',
      nextPollIn: `the ms until the process polls again; '' if it can be woken, '${TRIES_ONCE}' if it does not wait`,
      offer: `'<tokens> <value> <attempt>' for a grant, else the permits prefix or '-'; '' stores no offer`,
      minToken: 'the least fencing token; only passed to a server of a quorum',
    },
    replies: TAKEN_REPLIES,
    skipsMasterCheck: false,
    inGrace: 'waits',
    body: lua`
      ${ADMIT_ATTEMPT}

      ${READ_CLOCK_UNLESS_FULL}
      ${READ_STORED}

      ${FAST_PATHS}

      -- The general path. Its functions come first; its steps are at the end of the script.
      ${DECLARE_GRANTED}
      ${HOLDERS}

      ${READ_HOLDERS}

      ${REMOVE_RESERVATION}

      ${ISSUE_TOKENS}

      ${GIVE_OUT}

      ${REMIND}

      ${GENERAL_PATH}
    `,
    decode: toInteger,
  }),
  decode: ACQUIRE.decode,
};

/**
 * Encodes an attempt that joins the queue if the lock is taken.
 *
 * @param inbox The channel on which the waiting process gets its messages.
 * @param offer What the process waits for, in the format that queue.lua.ts describes, or `NO_OFFER`.
 */
export function encodeAcquireOrQueue(request: QueueingRequest, inbox: string, offer: string): ScriptArgs {
  const { value, ttl, tokens, nextPollInMs, minToken } = request;
  return withMinToken([inbox, value, String(ttl), String(tokens), String(nextPollInMs ?? ''), offer], minToken);
}

/** Encodes an attempt on a shared lock that does not join the queue. `ACQUIRE` only handles exclusive locks. */
export function encodeAcquireShared({ value, ttl, tokens, minToken }: AcquireRequest): ScriptArgs {
  return withMinToken([NO_INBOX, value, String(ttl), String(tokens), TRIES_ONCE, NO_OFFER], minToken);
}
