import { defineLockScript, type ScriptArgs } from './define-script.js';
import { fenceTtlFor, ISSUE_TOKENS, READ_CLOCK } from './fencing.lua.js';
import { HOLDERS } from './holders.lua.js';
import { lua } from './lua-template.js';
import { DECLARE_GRANTED, GIVE_OUT } from './queue.lua.js';
import { publishForceReleased } from './reclaims.lua.js';
import { refuseOnReplica } from './replica.lua.js';

const REPLIES = { RELEASED: 1, NOT_HELD: 0 } as const;

/**
 * Forcibly releases a lock, even if its holder is another program. All processes listen on the broadcast channel, so
 * the holder is notified at once. Needs Redis 6.2. O(log p) for p waiting processes.
 *
 * Replies `RELEASED`, or `NOT_HELD` if the lock is free or has another value than the given one. Fails with WRONGTYPE
 * if the key holds data of another type, and leaves that data unchanged.
 */
export const FORCE_RELEASE = defineLockScript('force-release', {
  summary: 'Releases a lock whoever holds it, serves the processes that wait, and notifies the former holder.',
  keys: ['key', 'queue', 'offers', 'fence'],
  usesMarker: true,
  args: {
    broadcastChannel: 'the channel on which all processes listen',
    value: "the value that the key has to hold, or '' for any",
  },
  replies: REPLIES,
  // Running the script twice could release the next holder's lock.
  isIdempotent: false,
  skipsMasterCheck: false,
  body: lua`
    local stored = redis.call('GET', key)

    ${refuseOnReplica('key', 'stored')}

    if value ~= '' and stored ~= value then return NOT_HELD end

    ${DECLARE_GRANTED}
    ${READ_CLOCK}
    ${HOLDERS}

    ${ISSUE_TOKENS}

    -- Issue a new fencing token, so that the holder cannot restore the lock after a restart or a failover. Do that even
    -- if the lock looks free, because the server may have lost it. Locks are not restored that way on a quorum server,
    -- which is recognized by its marker key.
    local lastToken = ''
    if not marker then
      -- PEXPIRE comes first, because a server with full memory refuses a script that begins with SET.
      redis.pcall('PEXPIRE', fence, ${fenceTtlFor(0)})
      local isIssued, token = pcall(issueTokens, 1, 0)
      if isIssued then lastToken = string.format('%.0f', token) end
    end
    if not stored then return NOT_HELD end

    ${GIVE_OUT}

    -- All holders are dropped, and the waiting processes get their permits.
    local holders, pollWindow = {}, 0
    giveOut(holders, pollWindow)
    writeHolders(holders)

    ${publishForceReleased('stored', 'lastToken')}
    return RELEASED
  `,
  decode: (reply) => reply === REPLIES.RELEASED,
});

/** Without a `value`, the script releases the lock regardless of its holder. */
export function encodeForceRelease(broadcastChannel: string, value = ''): ScriptArgs {
  return [broadcastChannel, value];
}
