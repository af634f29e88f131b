import { lua } from './lua-template.js';
import { refuseOnReplica } from './replica.lua.js';

/**
 * Reads the record in the key `job` into `stored`, or else the one in `removed`.
 *
 * @reads job, removed
 * @defines probeReply, record, stored
 */
export const READ_RECORD_TEXT = lua`
  local record = redis.call('GET', job)

  ${refuseOnReplica('job', 'record')}

  local stored = record or redis.call('GET', removed) or '' -- the version, a space and the text
`;
