import type { Revocation } from '../../engine/store/server-change.interface.js';
import { defineLockScript, type ScriptArgs } from './define-script.js';
import { READ_CLOCK } from './fencing.lua.js';
import { HOLDERS, READ_HOLDERS } from './holders.lua.js';
import { lua } from './lua-template.js';
import { noteReclaim, publishForceReleased, REVOKED } from './reclaims.lua.js';
import { refuseOnReplica } from './replica.lua.js';
import { READ_STORED } from './stored-value.lua.js';

/**
 * Repeats a forced release of one holder, on a server that may have lost it. The holder cannot reclaim its lease
 * afterwards, and is notified if it has already done so. Needs Redis 6.2. O(h) for h holders.
 */
export const REVOKE = defineLockScript('revoke', {
  summary: 'Removes a holder whose lock was taken away on the former server, and keeps it from reclaiming the lock.',
  keys: ['key', 'fence', 'offers', 'reclaims'],
  args: {
    value: "the holder's value",
    lastToken: 'a lease with a greater fencing token is not revoked',
    broadcastChannel: 'the channel on which all processes listen',
  },
  replies: { DONE: 1 },
  skipsMasterCheck: true,
  body: lua`
    ${READ_CLOCK}
    ${READ_STORED}

    ${refuseOnReplica('key', 'stored')}

    local token = tonumber(redis.call('HGET', reclaims, value) or '') or tonumber(redis.call('GET', fence) or '')
    if token and token > tonumber(lastToken) then return DONE end

    ${noteReclaim(`'${REVOKED}' .. lastToken`)}

    ${HOLDERS}

    ${READ_HOLDERS}

    local holders = readHolders()
    if removeHolder(holders, value) then
      writeHolders(holders)
      ${publishForceReleased('value', 'lastToken')}
    end
    return DONE
  `,
  decode: () => undefined,
});

export function encodeRevoke({ value, lastToken }: Revocation, broadcastChannel: string): ScriptArgs {
  return [value, String(lastToken), broadcastChannel];
}
