import { defineScript } from './define-script.js';

/**
 * Sends an empty message, which wakes nobody. It shows whether the Redis user may publish, and whether a process
 * listens on this server.
 *
 * `KEYS[1]`: any key, which stays as it is: some servers refuse a script without one. `ARGV[1]`: a channel. Needs Redis
 * 2.6. O(1).
 *
 * Replies how many processes listen. Fails as PUBLISH does.
 */
export const PING_CHANNEL = defineScript('try-to-wake', /* lua */ `return redis.call('PUBLISH', ARGV[1], '')`);
