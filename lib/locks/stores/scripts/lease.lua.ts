import { fenceTtlFor } from './fencing.lua.js';
import { lua } from './lua-template.js';

/**
 * Makes the lease on `key` last at least `ttl` ms from now, and the last fencing token as long. Afterwards `wantedMs`
 * is `ttl` as a number, `leaseLeft` is what was left of the lease, and `leaseMs` is what is left now.
 *
 * This fragment always runs `PEXPIRE`. After that write, a server with full memory accepts the script's other writes.
 *
 * Performance: `leaseMs` stays text if it can, because Redis is slow to format a number.
 *
 * @reads key, fence, ttl
 * @defines isTooShort, leaseLeft, leaseMs, wantedMs
 */
export const EXTEND_LEASE = lua`
  -- The lease never gets shorter, because a command that arrives late or twice must not undo a later one.
  local leaseLeft, wantedMs = redis.call('PTTL', key), tonumber(ttl)
  local isTooShort = leaseLeft < wantedMs
  local leaseMs = isTooShort and ttl or leaseLeft
  redis.call('PEXPIRE', key, leaseMs)
  if redis.call('PTTL', fence) < (isTooShort and wantedMs or leaseLeft) then
    redis.call('PEXPIRE', fence, ${fenceTtlFor('leaseMs')})
  end
`;
