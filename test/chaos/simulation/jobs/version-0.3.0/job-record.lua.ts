import { CLOCK_MS, READ_CLOCK } from '../../../../../lib/stores/scripts/fencing.lua.js';
import { lua } from '../../../../../lib/stores/scripts/lua-template.js';

/** Reads the record in the key `job` into `stored`, and the server's time in milliseconds into `now`. */
export const READ_RECORD_TEXT = lua`
  local stored = redis.call('GET', job) or '' -- the version, a space and the text; empty if there is no record
  ${READ_CLOCK}
  local now = ${CLOCK_MS}
`;
