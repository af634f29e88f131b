import { CLOCK_MS, fenceTtlFor, SHORTEN_FENCE } from './fencing.lua.js';
import { POLLER, RESERVED } from './lock-format.js';
import { lua } from './lua-template.js';

/*
 * When no fast path applies, a script takes its *general path*. That path reads the lock's holders into a list, changes
 * the list, and writes it back.
 *
 * The key of an exclusive lock holds the value of its holder, and the lease ends with the key. The key of a shared lock
 * holds the value of each holder and the end of its lease:
 *
 *     .5.host:1:abc#7 1765000000000 .5.other:2:def#1 1765000003000
 *
 * The prefix of a value, `.5.` here, is the number of permits. Readers have `.0.`, which means no limit. A
 * *reservation*, which keeps a permit free until a waiting process makes its next attempt, counts as a holder.
 */

/**
 * Defines `now`, and the Lua functions that check the list of holders for room and write that list to the key.
 *
 * @reads key, fence, clock, stored
 * @defines now, hasRoom, permitsOf, writeHolders
 */
export const HOLDERS = lua`
  local now = ${CLOCK_MS}

  -- The functions below work on a list of holders. A reservation counts as a holder. Each has these fields:
  --   value      its value, which begins with '.<permits>.' if the lock is shared
  --   endsAt     when its lease ends, in ms
  --   storedEnd  that end as it was read from Redis; nil if this script has set it

  -- How many holders a value allows: one if it has no prefix, and any number if it is a reader's.
  local function permitsOf(holderValue)
    local permits = tonumber(string.match(holderValue, '^%.(%d+)%.') or 1)
    return permits == 0 and math.huge or permits
  end

  -- Whether a caller with this many permits may join the holders. All limits apply, and readers only mix with readers.
  local function hasRoom(holders, permits)
    local isReader = permits == math.huge
    local lastPrefix, holderPermits
    for _, holder in ipairs(holders) do
      -- Most holders pass the same number, which has three digits at most. It is only parsed when it changes.
      local prefix = string.sub(holder.value, 1, 5)
      if prefix ~= lastPrefix then lastPrefix, holderPermits = prefix, permitsOf(holder.value) end

      if #holders >= holderPermits or (holderPermits == math.huge) ~= isReader then return false end
    end
    return #holders < permits
  end

  -- Stores the holders in the key, or deletes it if there are none. Returns the ms until the last lease ends.
  local function writeHolders(holders)
    local lastEnd, words = 0, {}
    for i, holder in ipairs(holders) do
      lastEnd = math.max(lastEnd, holder.endsAt)
      words[2 * i - 1], words[2 * i] = holder.value, holder.storedEnd or string.format('%.0f', holder.endsAt)
    end
    local leaseMs = lastEnd - now

    local first = holders[1]
    local isExclusive = first and permitsOf(first.value) == 1
    local text = isExclusive and first.value or table.concat(words, ' ')

    -- The end of an exclusive lease is not in the text, so an equal text does not prove that nothing has changed.
    local hasNewEnd = first and not first.storedEnd
    if text == (stored or '') and not hasNewEnd then return leaseMs end

    if text == '' then
      ${SHORTEN_FENCE}
      redis.call('DEL', key)
      return nil
    end

    -- PEXPIRE comes first, because a server with full memory refuses a script that begins with SET.
    redis.call('PEXPIRE', fence, ${fenceTtlFor('leaseMs')})
    redis.call('SET', key, text, 'PX', leaseMs)
    return leaseMs
  end
`;

/**
 * @reads key, now, stored
 * @defines readHolders, removeHolder
 */
export const READ_HOLDERS = lua`
  -- Returns the holders in the key whose leases have not ended.
  local function readHolders()
    if not stored then return {} end

    -- A value that is stored without the end of its lease ends with the key.
    local isList = string.find(stored, '^%.%d+%.%S+ %d')
    if not isList then
      local remaining = redis.call('PTTL', key)
      local endsAt = remaining < 0 and math.huge or now + remaining
      return { { value = stored, endsAt = endsAt, storedEnd = string.format('%.0f', endsAt) } }
    end

    -- The list is 'value end value end ...'. Values can be long, and a plain search is much faster than a pattern.
    local holders = {}
    local start, middle = 1, string.find(stored, ' ', 1, true)
    while middle do
      local stop = string.find(stored, ' ', middle + 1, true) or #stored + 1
      local storedEnd = string.sub(stored, middle + 1, stop - 1)
      local endsAt = tonumber(storedEnd) or 0
      if endsAt > now then
        local holderValue = string.sub(stored, start, middle - 1)
        holders[#holders + 1] = { value = holderValue, endsAt = endsAt, storedEnd = storedEnd }
      end
      start, middle = stop + 1, string.find(stored, ' ', stop + 1, true)
    end
    return holders
  end

  -- Removes the holder with this value, and returns it. Returns nil if there is none.
  local function removeHolder(holders, holderValue)
    for i, holder in ipairs(holders) do
      if holder.value == holderValue then return table.remove(holders, i) end
    end
  end
`;

/**
 * @reads inbox
 * @defines removeReservation
 */
export const REMOVE_RESERVATION = lua`
  -- Removes the entry that keeps a permit free for the calling process, and returns it. Returns nil if there is none.
  local function removeReservation(holders)
    local asWoken, asPoller = '${RESERVED}' .. inbox, '${RESERVED}${POLLER}' .. inbox
    local asShared = string.gsub(inbox, '%s', '_')
    for i, holder in ipairs(holders) do
      local name = string.gsub(holder.value, '^%.%d+%.', '')
      if name == asWoken or name == asPoller or name == asShared then return table.remove(holders, i) end
    end
  end
`;

/** The replies to a caller that no longer holds its lock. */
export const LOSS_REPLIES = { EXPIRED: 0, STOLEN: -1 } as const;

/**
 * Returns `EXPIRED` or `STOLEN` from a script whose caller's `value` is no longer among the `holders`.
 *
 * @reads holders, value, permitsOf, EXPIRED, STOLEN
 * @defines isStolen, other
 */
export const RETURN_LOSS = lua`
  -- The lock only counts as stolen if the caller and the present holders could not have shared it.
  local other = holders[1]
  local isStolen = other and (permitsOf(value) == 1 or permitsOf(other.value) == 1)
  return isStolen and STOLEN or EXPIRED
`;
