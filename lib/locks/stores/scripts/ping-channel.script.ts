import { defineScript } from './define-script.js';
import { lua } from './lua-template.js';

/**
 * Publishes an empty message, which wakes nobody. It shows whether the Redis user may publish, and whether a process
 * listens on this server. Needs Redis 2.6. O(1).
 *
 * Callers pass the key of an unused lock, which the script does not touch. The key is needed because some servers
 * refuse a script without a key, and some refuse a channel outside the key's slot.
 *
 * Replies with the number of receivers. Fails as PUBLISH does.
 */
export const PING_CHANNEL = defineScript('try-to-wake', {
  skipsMasterCheck: false,
  lua: lua`
    -- Publishes an empty message, which wakes nobody. Returns the number of receivers on this server.

    local channel = ARGV[1]
    return redis.call('PUBLISH', channel, '')
  `,
});
