import { lua } from './lua-template.js';

/*
 * After a failover, a process may still be connected to the former master. That server is now a replica, and its data
 * may be stale. It only shows its role by refusing a write, so no script may reply without having tried one. The error
 * makes the session end, and the process reconnect.
 */

/**
 * Fails the script if a replica has refused a write. Other errors, such as full memory, are ignored.
 *
 * @param reply The Lua variable with what `redis.pcall()` has returned for `SET`.
 */
export function failIfReadOnly(reply: string): string {
  return lua`
    if ${reply} and ${reply}.err and string.find(${reply}.err, 'READONLY', 1, true) then return ${reply} end
  `;
}

/**
 * Like `refuseOnReplica()`, for a sorted set that is not a lock. The script may then write although the memory is full.
 *
 * @defines probeReply
 */
export function refuseSetOnReplica(key: string): string {
  return lua`
    -- This write changes nothing. A replica refuses it, and must not answer, because it may have stale data.
    -- It also comes first because a server with full memory refuses a script that begins with ZADD.
    local probeReply = redis.pcall('ZREM', ${key}, '')
    if type(probeReply) ~= 'table' then probeReply = nil end
    ${failIfReadOnly('probeReply')}
  `;
}

/**
 * Fails the script on a replica, with a write that changes nothing on a master.
 *
 * The write is a `SET`, because a server with full memory refuses that. After a write such as `DEL`, the server would
 * accept all further writes of the script, and so grant new locks.
 *
 * @param key A Lua expression for a key of the script.
 * @param exists A Lua condition that is true if this key exists, with data of any type.
 * @defines probeReply
 */
export function refuseOnReplica(key: string, exists: string): string {
  return lua`
    -- A replica may have stale data, and must not answer. It refuses this SET, whose condition is never met.
    local probeReply = redis.pcall('SET', ${key}, '', ${exists} and 'NX' or 'XX', 'PX', '1')
    ${failIfReadOnly('probeReply')}
  `;
}
