import type { IdentifyRequest, QuorumMember } from '../../engine/store/lock-store.interface.js';
import { defineScript, type ScriptArgs } from './define-script.js';
import { CLOCK_MS, READ_CLOCK_UNLESS_FULL } from './fencing.lua.js';
import { lua } from './lua-template.js';
import { refuseOnReplica } from './replica.lua.js';

/**
 * Reads the node ID of a server of a quorum, or assigns one. The server stores it in its marker, together with the time
 * by its own clock at which its quarantine ends, and the longest lease of all processes. Needs Redis 5. O(1).
 *
 * Replies nil if the server has no node ID, otherwise `{ node ID, longest lease in ms }`.
 */
export const IDENTIFY = defineScript('introduce', {
  skipsMasterCheck: false,
  lua: lua`
    -- Returns the node ID of a server of a quorum and the longest lease of all processes, or nil if it has no ID.

    local marker = KEYS[1] -- never expires, and holds '<node ID> opens <end of the quarantine> ttl <longest lease>'

    local newNodeId = ARGV[1] -- the ID for a server that has none, or '' to assign none
    local quarantineMs = ARGV[2] -- for how long a server that gets its ID here grants no locks
    local callerTtl = ARGV[3] -- the longest lease of the calling process, in ms

    local identity = redis.call('GET', marker)

    ${refuseOnReplica('marker', 'identity')}

    local nodeId, opensAt, longestTtl
    if identity then
      nodeId, opensAt, longestTtl = string.match(identity, '^(%S+) opens (%d+) ttl (%d+)')
    elseif newNodeId ~= '' then
      ${READ_CLOCK_UNLESS_FULL}
      local now = ${CLOCK_MS}
      nodeId, opensAt, longestTtl = newNodeId, string.format('%.0f', now + tonumber(quarantineMs)), '0'
    else
      return false
    end

    if tonumber(longestTtl) < tonumber(callerTtl) then longestTtl = callerTtl end
    local newIdentity = nodeId .. ' opens ' .. opensAt .. ' ttl ' .. longestTtl
    if newIdentity ~= identity then redis.call('SET', marker, newIdentity) end
    return { nodeId, longestTtl }
  `,
});

export function encodeIdentify({ nodeId = '', quarantineMs = 0, longestTtl }: IdentifyRequest): ScriptArgs {
  return [nodeId, String(quarantineMs), String(longestTtl)];
}

export function decodeIdentify(reply: unknown): QuorumMember | null {
  if (!Array.isArray(reply)) return null;

  const [nodeId, longestTtl] = reply as [string, string];
  return { nodeId, longestTtl: Number(longestTtl) };
}

/** Reads the reply to a `GET` of the marker. Returns `null` if the server has no node ID. */
export function parseMarker(reply: unknown): QuorumMember | null {
  const match = typeof reply === 'string' ? /^(\S+) opens \d+ ttl (\d+)/u.exec(reply) : null;
  return decodeIdentify(match?.slice(1));
}
