import { defineLockScript, type ScriptArgs } from './define-script.js';
import { READ_CLOCK } from './fencing.lua.js';
import { HOLDERS, READ_HOLDERS } from './holders.lua.js';
import { lua } from './lua-template.js';
import { noteReclaim, publishForceReleased, REVOKED } from './reclaims.lua.js';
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
    broadcastChannel: 'the channel on which all processes listen',
  },
  replies: { DONE: 1 },
  skipsMasterCheck: true,
  body: lua`
    ${noteReclaim(`'${REVOKED}'`)}

    ${READ_CLOCK}
    ${READ_STORED}

    ${HOLDERS}

    ${READ_HOLDERS}

    local holders = readHolders()
    if removeHolder(holders, value) then
      writeHolders(holders)
      ${publishForceReleased('value')}
    end
    return DONE
  `,
  decode: () => undefined,
});

export function encodeRevoke(value: string, broadcastChannel: string): ScriptArgs {
  return [value, broadcastChannel];
}
