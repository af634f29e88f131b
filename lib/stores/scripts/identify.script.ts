import type { IdentifyRequest, QuorumMember } from '../../engine/store/lock-store.interface.js';
import { defineScript, type ScriptArgs } from './define-script.js';
import { CLOCK_MS } from './fencing.lua.js';

/**
 * Asks a server of a quorum for its name, or gives it one. The server stores its marker as `<name> opens <ms> ttl
 * <ms>`: its name, the time by its clock from which it grants locks, and the longest lease of all processes.
 *
 * `KEYS[1]`: the marker, a key without an expiry. `ARGV[1]`: the name for a server that has none, or `''` to only ask.
 * `ARGV[2]`: the ms for which a server that gets its name here grants no locks. `ARGV[3]`: the longest lease of the
 * process, in ms. Needs Redis 5. O(1).
 *
 * Replies nil if the server has no name, otherwise `{ name, ms }` with the longest lease of all processes.
 */
export const IDENTIFY = defineScript(
  'introduce',
  /* lua */ `
local marker = redis.call('GET', KEYS[1])
local name, opens, longest
if marker then
  name, opens, longest = string.match(marker, '^(%S+) opens (%d+) ttl (%d+)')
elseif ARGV[1] ~= '' then
  local clock = redis.call('TIME')
  name, longest = ARGV[1], '0'
  opens = string.format('%.0f', ${CLOCK_MS} + tonumber(ARGV[2]))
else
  return false
end
if tonumber(longest) < tonumber(ARGV[3]) then longest = ARGV[3] end
local now = name .. ' opens ' .. opens .. ' ttl ' .. longest
if now ~= marker then redis.call('SET', KEYS[1], now) end
return { name, longest }
`,
);

export function encodeIdentify({ nodeId = '', quarantineMs = 0, longestTtl }: IdentifyRequest): ScriptArgs {
  return [nodeId, String(quarantineMs), String(longestTtl)];
}

export function decodeIdentify(reply: unknown): QuorumMember | null {
  if (!Array.isArray(reply)) return null;
  const [nodeId, longestTtl] = reply as [string, string];
  return { nodeId, longestTtl: Number(longestTtl) };
}
