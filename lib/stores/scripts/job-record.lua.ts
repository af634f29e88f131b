import { CLOCK_MS } from './fencing.lua.js';

/**
 * Lua that reads `key` into `stored`, and the server's time in milliseconds into `now`. A record is its version, a
 * space and its text. `stored` is empty if there is none.
 */
export const READ_RECORD_TEXT = /* lua */ `local stored = redis.call('GET', key) or ''
local clock = redis.call('TIME')
local now = ${CLOCK_MS}`;
