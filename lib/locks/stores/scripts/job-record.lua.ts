import { lua } from './lua-template.js';
import { refuseOnReplica } from './replica.lua.js';

/**
 * Reads the job's record into `stored`. If there is none, reads the tombstone in the key `removed` instead.
 *
 * @reads job, removed
 * @defines probeReply, record, stored
 */
export const READ_RECORD_TEXT = lua`
  local record = redis.call('GET', job)

  ${refuseOnReplica('job', 'record')}

  local stored = record or redis.call('GET', removed) or '' -- the version, a space and the text
`;
