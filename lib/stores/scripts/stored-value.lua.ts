import { lua, luaString } from './lua-template.js';
import { refuseIfQuarantined } from './quorum.lua.js';

/** Stands for data of another type, which another program has stored in the key of a lock. */
const OTHER_DATA = '\u001fWRONGTYPE';

/**
 * Reads the value of `key` into `stored`: `false` for a free lock, and `OTHER_DATA` for data of another type.
 *
 * @reads key
 * @defines stored, OTHER_DATA
 */
export const READ_STORED = lua`
  local OTHER_DATA = ${luaString(OTHER_DATA)} -- stands for data of another type, and equals no holder's value
  local stored = redis.pcall('GET', key)
  if type(stored) == 'table' then
    -- Any other error, such as a missing permission, says nothing about the lock. GET runs again, to fail the script.
    stored = string.find(stored.err, 'WRONGTYPE', 1, true) and OTHER_DATA or redis.call('GET', key)
  end
`;

/**
 * As `READ_STORED`, in a script that a holder runs for its own lease. A server of a quorum that has lost its data does
 * not know whether a missing lease has ended, so it fails like a server that is down.
 *
 * @reads key, marker
 * @defines stored, OTHER_DATA
 */
export const READ_STORED_FOR_HOLDER = lua`
  ${READ_STORED}

  ${refuseIfQuarantined('marker and not stored')}
`;
