import type { StoredLock } from '../../engine/store/lock-store.interface.js';
import { wrongType } from '../connection/redis-failure.js';
import { defineScript, type LockScript } from './define-script.js';
import { FENCE_RETENTION_MS } from './lock-format.js';
import { lua, luaConstants } from './lua-template.js';
import { refuseOnReplica } from './replica.lua.js';
import { DESCRIBE_LOCK, READ_STORED } from './stored-value.lua.js';

const WRONG_TYPE = 0;

/** Some clients are set to return numbers as strings. */
type Integer = number | string;

/** The script's reply for a lock that is held. `ttl` is -1 if the key never expires. */
type LockReply = readonly [value: string, ttl: Integer, processes: Integer, lastToken: unknown, tokenTtl: Integer];

/**
 * Reads a lock. Needs Redis 2.6.12. O(1).
 *
 * Replies nil if the lock is free, `WRONG_TYPE` if its key holds data of another type, and otherwise a `LockReply`. If
 * the lock is free but the server refuses writes, the reply is the text of that error.
 */
export const INSPECT: LockScript<StoredLock | null> = {
  ...defineScript('inspect', {
    // The reply gives nobody a lock, so it need not wait for the check that the server is still the master.
    skipsMasterCheck: true,
    lua: lua`
      -- Returns what Redis stores for a lock, or nil if the lock is free. A server that refuses writes says why.

      local key, queue, fence = KEYS[1], KEYS[2], KEYS[3]
      ${luaConstants({ WRONG_TYPE })}

      ${READ_STORED}

      ${refuseOnReplica('key', 'stored')}

      if not stored then return probeReply and probeReply.err or false end
      if stored == OTHER_DATA then return WRONG_TYPE end

      ${DESCRIBE_LOCK}
      return description
    `,
  }),
  keys: ['key', 'queue', 'fence'],
  decode(reply) {
    if (Number(reply ?? NaN) === WRONG_TYPE) throw wrongType();
    return decodeInspected(reply);
  },
};

/** Reads the reply for one lock. Returns `null` if the lock is free, or if its key holds data of another type. */
export function decodeInspected(reply: unknown): StoredLock | null {
  if (!Array.isArray(reply)) return null;

  const [value, storedTtl, processes, storedToken, tokenTtl] = reply as unknown as LockReply;
  const ttl = Number(storedTtl);
  const lastToken = Number(storedToken);
  // If a released key stays taken, the release script gives its fencing token a longer TTL. Allow 1 ms for rounding.
  const isOnlyKept = ttl >= 0 && Number(tokenTtl) - ttl >= FENCE_RETENTION_MS - 1;

  return {
    value,
    ttl: ttl < 0 ? Infinity : ttl,
    processes: Number(processes),
    lastToken: Number.isSafeInteger(lastToken) && lastToken > 0 ? lastToken : undefined,
    isReleased: isOnlyKept || undefined,
  };
}
