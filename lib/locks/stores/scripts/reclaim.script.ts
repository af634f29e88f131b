import type { ReclaimOutcome, ReclaimRequest } from '../../engine/store/server-change.interface.js';
import { defineLockScript, type ScriptArgs } from './define-script.js';
import { fenceTtlFor, READ_CLOCK } from './fencing.lua.js';
import type { GraceNote } from './greet.script.js';
import { HOLDERS, LOSS_REPLIES, READ_HOLDERS, RETURN_LOSS } from './holders.lua.js';
import { OWNER_PATTERN } from './lock-format.js';
import { lua } from './lua-template.js';
import { noteReclaim, publishForceReleased, REVOKED } from './reclaims.lua.js';
import { refuseOnReplica } from './replica.lua.js';
import { READ_STORED } from './stored-value.lua.js';

const REPLIES = { PRESENT: 1, RESTORED: 2, BLOCKED: 3, FORCED: 4, ...LOSS_REPLIES } as const;

const STATUS_BY_REPLY: Readonly<Record<number, ReclaimOutcome['status']>> = {
  [REPLIES.PRESENT]: 'present',
  [REPLIES.RESTORED]: 'restored',
  [REPLIES.BLOCKED]: 'blocked',
  [REPLIES.FORCED]: 'forced',
  [REPLIES.EXPIRED]: 'expired',
};

/**
 * Makes room for a caller that restores (*reclaims*) its lease after a restart or a failover: removes the stale entries
 * from `holders`, which only a snapshot or a replica has preserved. If there is still no room, ends the script with
 * `BLOCKED` or `STOLEN`.
 *
 * A holder is *earlier* if it has reclaimed with a smaller token, or got the lock before the server started. If such a
 * holder cannot share the key with the caller, its lease had ended when the caller's began, so it is evicted. Otherwise
 * that holder may still be at work, and stays. The list may then have more entries than permits, which only keeps new
 * callers out.
 *
 * This server may have granted the lock to any other holder, so such a holder is never evicted.
 *
 * @reads key, reclaims, broadcastChannel, fenceToken, holders, lastToken, permits, startedAt, hasRoom, BLOCKED, STOLEN
 * @defines counted, evicted, staying
 * @assigns holders
 */
const MAKE_ROOM = lua`
  local staying, counted, evicted = {}, {}, {}
  for _, holder in ipairs(holders) do
    local name = string.gsub(holder.value, '^%.%d+%.', '')
    local isOwner = string.find(name, '${OWNER_PATTERN}')
    local isReservation = not isOwner and string.find(name, 'inbox:', 1, true)
    -- This value is another program's lock. Without a fencing token to show its age, it has to count as new.
    if not isOwner and not isReservation then return STOLEN end

    if isOwner then
      local reclaimedToken = tonumber(redis.call('HGET', reclaims, holder.value) or '')
      local canShare = hasRoom({ holder }, permits)
      if reclaimedToken and not canShare and reclaimedToken >= tonumber(lastToken) then return STOLEN end

      local predatesServer = not reclaimedToken and fenceToken and fenceToken < tonumber(startedAt)
      if not canShare and (reclaimedToken or predatesServer) then
        evicted[#evicted + 1] = holder.value
      else
        staying[#staying + 1] = holder
        if not predatesServer then counted[#counted + 1] = holder end
      end
    end
  end
  if not hasRoom(counted, permits) then return BLOCKED end

  holders = staying
  -- An evicted holder may not have heard that it lost the lock on the former server.
  for _, evictedValue in ipairs(evicted) do
    ${publishForceReleased('evictedValue', 'lastToken')}
  end
`;

/**
 * Puts a holder's value back into a key, on a server that may have lost it. That is only done during the grace period
 * after a restart or a failover, and only if the key has no later fencing token. An acquisition or a forced release
 * would have left such a token.
 *
 * Needs Redis 6.2. O(h) for h holders. Replies with one of `REPLIES`.
 */
export const RECLAIM = defineLockScript('reclaim', {
  summary: 'Restores a lease that the server has lost, unless somebody else may have had the lock since.',
  keys: ['key', 'fence', 'offers', 'reclaims'],
  args: {
    value: "the holder's value",
    ttl: 'how long the lease is to last at least, in ms; 0 if it has been released',
    lastToken: 'the greatest fencing token that cannot belong to a later holder',
    graceEndsAt: 'the end of the grace period, in ms',
    startedAt: 'the server has issued no smaller token than this',
    ownTokensFrom: 'tokens from this one on were issued by this server',
    broadcastChannel: 'the channel on which all processes listen',
  },
  replies: REPLIES,
  // No master check is needed, because the reply gives no new caller a lock. If a former master has executed the
  // script, the process sends it again to the new master.
  skipsMasterCheck: true,
  body: lua`
    ${READ_CLOCK}
    ${READ_STORED}

    ${refuseOnReplica('key', 'stored')}

    ${HOLDERS}

    ${READ_HOLDERS}

    local holders, permits = readHolders(), permitsOf(value)
    local ownLease = removeHolder(holders, value)

    -- 1. If the server has lost the caller's lease, only go on if nobody else can have acquired the lock since.
    if not ownLease then
      local revokedUpTo = string.match(redis.call('HGET', reclaims, value) or '', '^${REVOKED}(%d+)$')
      if revokedUpTo and tonumber(lastToken) <= tonumber(revokedUpTo) then return FORCED end

      local fenceToken = tonumber(redis.call('GET', fence) or '')
      local isRestoredToken = fenceToken == tonumber(redis.call('HGET', reclaims, 'fence') or '')
      local isOwnToken = fenceToken and fenceToken >= tonumber(ownTokensFrom) and not isRestoredToken
      local hasLaterToken = fenceToken and fenceToken > tonumber(lastToken)
      if isOwnToken or hasLaterToken or now > tonumber(graceEndsAt) then
        ${RETURN_LOSS}
      end

      if not hasRoom(holders, permits) then
        ${MAKE_ROOM}
      end
    end

    -- 2. Restore the lease. It never gets shorter.
    ${noteReclaim('lastToken')}
    local endsAt = math.max(now + tonumber(ttl), ownLease and ownLease.endsAt or 0)
    if endsAt > now then holders[#holders + 1] = { value = value, endsAt = endsAt } end
    local leaseMs = writeHolders(holders) or 0
    if ownLease then return PRESENT end

    -- 3. Restore the fencing token, but only for an exclusive lock. For a shared lock, the token would keep the other
    --    holders from reclaiming if theirs are smaller.
    if permits == 1 then
      redis.call('SET', fence, lastToken, 'PX', ${fenceTtlFor('leaseMs')})
      redis.call('HSET', reclaims, 'fence', lastToken)
    end
    return RESTORED
  `,
  decode: (reply, isResent): ReclaimOutcome => ({ status: STATUS_BY_REPLY[reply] ?? 'stolen', isResent }),
});

export function encodeReclaim(request: ReclaimRequest, grace: GraceNote, broadcastChannel: string): ScriptArgs {
  const { value, ttl, lastToken } = request;
  // Fencing tokens are times in microseconds.
  const [startedAt, ownTokensFrom] = [grace.startedAt * 1_000, grace.masterSince * 1_000];
  return [value, ttl, lastToken, grace.endsAt, startedAt, ownTokensFrom, broadcastChannel].map(String);
}
