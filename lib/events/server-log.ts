import { quoted } from '../errors/print-value.js';
import { AVOID_EVICTION } from '../errors/remedies.js';
import { logAt } from './log-at.js';

/** How Redis refuses a user name or a password. */
const REFUSED_LOGIN = /\b(?:NOAUTH|WRONGPASS|invalid password)\b/u;

function describeOutage(error: Error): string {
  return REFUSED_LOGIN.test(error.message)
    ? `Redis refuses the login: ${quoted(error)}. ` +
        'No lock can be acquired. ' +
        'Check the user name and the password in the option "connection".'
    : `The connection to Redis failed: ${quoted(error)}. Its locks cannot be acquired until it is back.`;
}

const PROBLEMS = logAt('warn', {
  outage: (error: Error, member?: string) =>
    member === undefined
      ? describeOutage(error)
      : `The connection to server ${member} of the quorum failed: ${quoted(error)}. ` +
        'Locks can be acquired as long as a majority of the servers works.',
  /** One server of a quorum replies, but refuses locks. */
  memberRefuses: (error: Error, member: string) =>
    `Server ${member} of the quorum refuses locks (${error.message}). ` +
    'Locks can be acquired as long as a majority of the servers works.',
  /** By its `maxmemory-policy`, the server may delete locks that are held. */
  evicts: (policy: string) =>
    `Redis evicts keys when its memory is full (maxmemory-policy ${policy}). ` +
    'It may evict a lock that is held, and give it to another caller. ' +
    `${AVOID_EVICTION}.`,
});

const NEWS = logAt('log', {
  outageOver: (member?: string) =>
    member === undefined
      ? 'The connection to Redis is back. Locks can be acquired again.'
      : `The connection to server ${member} of the quorum is back.`,
  memberGrants: (member: string) => `Server ${member} of the quorum grants locks again.`,
});

/** Logs the state of the servers. No line has a token or a password. */
export const serverLog = { ...PROBLEMS, ...NEWS };
