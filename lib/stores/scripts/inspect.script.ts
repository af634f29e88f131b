import type { StoredLock } from '../../engine/store/lock-store.interface.js';
import { wrongType } from '../connection/redis-failure.js';
import { OTHER_DATA, READ_HOLDER } from './holder.lua.js';
import { FENCE_RETENTION_MS } from './lock-format.js';
import { defineScript, type LockScript } from './define-script.js';

/**
 * Reads a lock. Needs Redis 2.6. O(1).
 *
 * Replies nil if the lock is free, `0` if its key holds data of another type, otherwise `{ value, ms, processes, token,
 * tokenMs }`. `ms` is -1 without an expiry, `processes` is the length of the queue, and `token` is the last fencing token,
 * or nil. `tokenMs` is how long that is stored.
 */
export const INSPECT: LockScript<StoredLock | null> = {
  ...defineScript(
    'inspect',
    /* lua */ `
local key, queue, fence = KEYS[1], KEYS[2], KEYS[3]
${READ_HOLDER}
if holder == '${OTHER_DATA}' then return 0 end
return holder and { holder, redis.call('PTTL', key), redis.call('ZCARD', queue), redis.call('GET', fence), redis.call('PTTL', fence) }
`,
  ),
  keys: ['key', 'queue', 'fence'],
  decode: decodeInspect,
};

/** Reads the reply for one lock; `null` if it is free or holds data of another type. */
export function decodeInspected(reply: unknown): StoredLock | null {
  if (!Array.isArray(reply)) return null;
  const [value, ttl, processes, token, tokenTtl] = reply as [
    string,
    number | string,
    number | string,
    unknown,
    unknown,
  ];
  // Some clients are set to return numbers as strings.
  const lastToken = Number(token);
  return {
    value,
    ttl: Number(ttl) < 0 ? Infinity : Number(ttl),
    processes: Number(processes),
    lastToken: Number.isSafeInteger(lastToken) && lastToken > 0 ? lastToken : undefined,
    // As the release script marks it. Redis may round both times.
    isReleased: (Number(ttl) >= 0 && Number(tokenTtl) - Number(ttl) >= FENCE_RETENTION_MS - 1) || undefined,
  };
}

/** As `decodeInspected()`, but throws if the key holds data of another type. */
function decodeInspect(reply: unknown): StoredLock | null {
  if (Number(reply ?? NaN) === 0) throw wrongType();
  return decodeInspected(reply);
}
