import { refuseIfQuarantined } from './quorum.lua.js';

/** Stands for data of another type, which another program has stored in the key of a lock. */
export const OTHER_DATA = '\u001fWRONGTYPE';

/**
 * Lua that reads the value of the lock on `key` into `holder`. Data of another type counts as a value that no process
 * has. Any other error, such as a missing right, says nothing about the lock. So the script runs the command again
 * without catching the error, and fails with it.
 */
export const READ_HOLDER = /* lua */ `
  local holder = redis.pcall('GET', key)
  if type(holder) == 'table' then holder = string.find(holder.err, 'WRONGTYPE', 1, true) and '${OTHER_DATA}' or redis.call('GET', key) end
`;

/**
 * As `READ_HOLDER`, for a holder that asks about its own lease. A server of a quorum that has lost its data does not know
 * whether a missing lease is over, so it fails like a server that is down. `KEYS[5]`: its marker.
 */
export const READ_OWN_HOLDER = READ_HOLDER + refuseIfQuarantined('KEYS[5]', 'KEYS[5] and not holder');
