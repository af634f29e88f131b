import { defineScript } from './define-script.js';
import { REQUIRE_EXPIRY_CLOCK } from './fencing.lua.js';
import { lua } from './lua-template.js';

/**
 * Runs each command that the other scripts need, except PUBLISH, and fails on the first one that the ACL denies. Each
 * command is on its own line, because some servers only report the line number. Needs Redis 6.2. O(1).
 */
export const CHECK_ACL = defineScript('try-rights', {
  skipsMasterCheck: false,
  expectsErrors: true,
  lua: lua`
    -- Runs each command that the other scripts need, except PUBLISH, and fails if the Redis user may not run one.

    local key = KEYS[1] -- a key that does not exist, before or afterwards

    redis.call('DEL', key)
    redis.call('GET', key)
    redis.call('PTTL', key)
    redis.call('PEXPIRE', key, 1)
    if redis.pcall('TIME').err then
      ${REQUIRE_EXPIRY_CLOCK}
    end
    redis.call('ZCARD', key)
    redis.call('ZRANGE', key, 0, 0)
    redis.call('ZSCORE', key, '')
    redis.call('ZREM', key, '')
    redis.call('HGET', key, '')
    redis.call('HDEL', key, '')
    redis.call('SET', key, '')
    redis.call('DEL', key)
    redis.call('ZADD', key, 0, '')
    redis.call('DEL', key)
    redis.call('HSET', key, '', '')
    redis.call('DEL', key)
  `,
});
