import { lua, luaString } from './lua-template.js';
import { refuseIfQuarantined } from './quorum.lua.js';

/** The placeholder value for a lock's key in which another program has stored data of another type. */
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
 * Like `READ_STORED`, for scripts that renew or release a lease. A quorum server that has lost its data cannot tell
 * whether a missing lease has ended, so the script fails as if the server were down.
 *
 * @reads key, marker
 * @defines stored, OTHER_DATA
 */
export const READ_STORED_FOR_HOLDER = lua`
  ${READ_STORED}

  ${refuseIfQuarantined('marker and not stored')}
`;

/**
 * Puts what operators learn about a held lock into the list `description`. `decodeInspected()` reads it.
 *
 * @reads key, fence, queue, stored
 * @defines description, lastToken, leaseLeft, tokenTtl, waitingProcesses
 */
export const DESCRIBE_LOCK = lua`
  local leaseLeft = redis.call('PTTL', key)
  local waitingProcesses = redis.call('ZCARD', queue)
  local lastToken = redis.call('GET', fence)
  local tokenTtl = redis.call('PTTL', fence)
  local description = { stored, leaseLeft, waitingProcesses, lastToken, tokenTtl }
`;
