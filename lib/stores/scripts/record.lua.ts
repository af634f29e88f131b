import { CLOCK_MS, FENCING, fenceLife, FREE } from './fencing.lua.js';
import { POLLER, RESERVED } from './lock-format.js';

/**
 * What Redis knows of a lock, as one record: its holders, `{ value, end }` each. A lock that one caller holds alone has
 * one of them, and its lease ends with the key. Several holders are in the value of the key, each with the end of its
 * lease: `.5.host:1:abc#7 1765000000000 .5.other:2:def#1 1765000003000`.
 *
 * - `holdersOf(text)`: the holders in the value of the key whose leases have not ended.
 * - `permitsOf(value)`, `hasRoom(holders, permits)`
 * - `remove(holders, value)`: the end of the lease that was removed, if there was one.
 * - `removeKept(holders, inbox)`: removes what is reserved for the process.
 * - `loss(holders, value)`: the reply to a holder that is not among them.
 * - `write(holders, text)`: writes them to the key, unless nothing has changed since its value was `text`. Returns how
 *   many ms the last lease lasts.
 *
 * Knows `clock`, `key` and `fence`. Lua creates a function each time it reaches its text, so scripts reach this one late.
 */
export const RECORD = /* lua */ `
${FENCING}
local now = ${CLOCK_MS}

local function holdersOf(text)
  local holders = {}
  if text and string.find(text, '^%.%d+%.%S+ %d') then
    -- Metadata can be long, and Lua searches for a plain text many times as fast as for a pattern.
    local from, space = 1, string.find(text, ' ', 1, true)
    while space do
      local next = string.find(text, ' ', space + 1, true) or #text + 1
      local written = string.sub(text, space + 1, next - 1)
      local ends = tonumber(written) or 0
      if ends > now then holders[#holders + 1] = { string.sub(text, from, space - 1), ends, written } end
      from, space = next + 1, string.find(text, ' ', next + 1, true)
    end
  elseif text then
    local left = redis.call('PTTL', key)
    holders[1] = { text, left < 0 and math.huge or now + left, 'unchanged' }
  end
  return holders
end

local function permitsOf(value)
  local permits = tonumber(string.match(value, '^%.(%d+)%.') or 1)
  return permits == 0 and math.huge or permits
end

local function hasRoom(holders, permits)
  local known, others
  for _, holder in ipairs(holders) do
    -- Most holders pass the same number, which has three digits at most.
    local mark = string.sub(holder[1], 1, 5)
    if mark ~= known then known, others = mark, permitsOf(holder[1]) end
    if #holders >= others or (others == math.huge) ~= (permits == math.huge) then return false end
  end
  return #holders < permits
end

local function remove(holders, value)
  for i, holder in ipairs(holders) do
    if holder[1] == value then return table.remove(holders, i)[2] end
  end
end

local function removeKept(holders, inbox)
  local plain, polling, shared = '${RESERVED}' .. inbox, '${RESERVED}${POLLER}' .. inbox, string.gsub(inbox, '%s', '_')
  for i, holder in ipairs(holders) do
    local name = string.gsub(holder[1], '^%.%d+%.', '')
    if name == plain or name == polling or name == shared then return table.remove(holders, i) end
  end
end

local function loss(holders, value)
  return holders[1] and (permitsOf(value) == 1 or permitsOf(holders[1][1]) == 1) and -1 or 0
end

local function write(holders, text)
  local first, last, parts = holders[1], 0, {}
  for i, holder in ipairs(holders) do
    last = math.max(last, holder[2])
    parts[2 * i - 1], parts[2 * i] = holder[1], holder[3] or string.format('%.0f', holder[2])
  end
  local lasts = last - now
  local value = first and permitsOf(first[1]) == 1 and first[1] or table.concat(parts, ' ')
  if value == (text or '') and (not first or first[3]) then return lasts end
  if value == '' then
${FREE}
    return
  end
  -- With full memory, a script must not begin with SET.
  redis.call('PEXPIRE', fence, ${fenceLife('lasts')})
  redis.call('SET', key, value, 'PX', lasts)
  return lasts
end
`;
