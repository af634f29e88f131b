import type { IdentifyRequest, QuorumMember } from '../../engine/store/lock-store.interface.js';
import { defineScript, type ScriptArgs } from './define-script.js';
import { CLOCK_MS, READ_CLOCK_UNLESS_FULL } from './fencing.lua.js';
import { lua } from './lua-template.js';
import { refuseOnReplica } from './replica.lua.js';

/**
 * Reads a quorum server's node ID, or assigns one. The server's marker key stores that ID, the end of the quarantine by
 * the server's clock, and the longest lease of any process. Needs Redis 5. O(1).
 *
 * A running quarantine may be extended, but is never shortened. A quarantine that has ended does not restart.
 *
 * Replies nil if the server has no node ID, otherwise `{ node ID, longest lease in ms }`.
 */
export const IDENTIFY = defineScript('introduce', {
  skipsMasterCheck: false,
  lua: lua`
    -- Returns the node ID of a server of a quorum and the longest lease of all processes, or nil if it has no ID.

    local marker = KEYS[1] -- never expires, and holds '<node ID> opens <end of the quarantine> ttl <longest lease>'

    local newNodeId = ARGV[1] -- the ID for a server that has none, or '' to assign none
    local quarantineMs = ARGV[2] -- the least quarantine from now, if the server gets its ID here or is in quarantine
    local callerTtl = ARGV[3] -- the longest lease that the calling process knows of, in ms

    local identity = redis.call('GET', marker)

    ${refuseOnReplica('marker', 'identity')}

    if not identity and newNodeId == '' then return false end

    local nodeId, opensAt, longestTtl = newNodeId, '0', '0'
    if identity then nodeId, opensAt, longestTtl = string.match(identity, '^(%S+) opens (%d+) ttl (%d+)') end

    if not identity or tonumber(quarantineMs) > 0 then
      ${READ_CLOCK_UNLESS_FULL}
      local now = ${CLOCK_MS}
      if not identity or tonumber(opensAt) > now then
        opensAt = string.format('%.0f', math.max(tonumber(opensAt), now + tonumber(quarantineMs)))
      end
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

/** Reads the reply to a `GET` of the key with the node ID. Returns `null` if the server has no node ID. */
export function parseMarker(reply: unknown): QuorumMember | null {
  const match = typeof reply === 'string' ? /^(\S+) opens \d+ ttl (\d+)/u.exec(reply) : null;
  return decodeIdentify(match?.slice(1));
}
