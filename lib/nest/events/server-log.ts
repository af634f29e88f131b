import { quoted } from '../../api/errors/print-value.js';
import {
  AVOID_EVICTION,
  CERTIFICATE_FAILURES,
  IF_PRIVATE_CA,
  LOOKUP_FAILURE,
  remedyFor,
  type RemedyTable,
} from '../../api/errors/remedies.js';
import { logAt } from './log-at.js';

/** One server of a quorum. */
export interface Member {
  /** Such as `1 of 3`. */
  readonly name: string;
  /** Whether a majority of the servers still works, as far as this process knows. */
  readonly hasMajority: () => boolean;
}

/** How Redis refuses a user name or a password. */
const REFUSED_LOGIN = /\b(?:NOAUTH|WRONGPASS|invalid password)\b/u;

const CHECK_LOGIN = 'Check the user name and password in the "connection" option.';
const CHECK_SERVER = 'Check that the server is running, and that the "connection" option points to it.';
const IN_CONNECTION =
  'in the "connection" option (for a Cluster in options.redisOptions.tls, and for the Sentinels themselves in sentinelTLS)';
const SETUP_REMEDIES: RemedyTable = [
  ['database', 'Check the database number in the "connection" option, and that the user may run SELECT.'],
  [LOOKUP_FAILURE, 'Check the host name in the "connection" option, and that DNS works on this machine.'],
  // If the certificate is for another host name, the error's message already suggests `servername`. So only add the
  // other possible cause: the connection may point to the wrong server.
  [CERTIFICATE_FAILURES.wrongName, CHECK_SERVER],
  [CERTIFICATE_FAILURES.ofClient, `Pass a client certificate as tls.cert and tls.key ${IN_CONNECTION}.`],
  [CERTIFICATE_FAILURES.untrusted, `${IF_PRIVATE_CA} as tls.ca ${IN_CONNECTION}.`],
];

function effectOnQuorum({ hasMajority }: Member): string {
  return hasMajority()
    ? 'Locks can be acquired as long as a majority of the servers is available.'
    : 'No lock can be acquired until a majority of the servers is available.';
}

const sentences = (...all: (string | undefined)[]): string => all.filter((each) => each !== undefined).join(' ');

function describeOutage(error: Error, member: Member | undefined): string {
  const isLogin = REFUSED_LOGIN.test(error.message);
  const advice = isLogin ? CHECK_LOGIN : (remedyFor(error) ?? remedyFor(error, SETUP_REMEDIES) ?? CHECK_SERVER);

  if (member !== undefined) {
    const failure = `The connection to server ${member.name} of the quorum failed: ${quoted(error)}.`;
    return sentences(failure, effectOnQuorum(member), advice);
  }
  return isLogin
    ? `Redis authentication failed: ${quoted(error)}. No lock can be acquired. ${advice}`
    : `The connection to Redis failed: ${quoted(error)}. Locks on it are unavailable until it reconnects. ${advice}`;
}

/** The server replies, but refuses locks. An error such as that of a missing permission has its own remedy. */
function describeRefusal(error: Error, member: Member | undefined): string {
  const { message } = error;
  const remedy = remedyFor(error);
  if (member === undefined) return sentences(`Redis refuses locks (${message}).`, remedy);

  return sentences(`Server ${member.name} of the quorum refuses locks (${message}).`, effectOnQuorum(member), remedy);
}

const PROBLEMS = logAt('warn', {
  outage: describeOutage,
  refuses: describeRefusal,
  hasDuplicate: (error: Error) => `The quorum grants no locks: ${quoted(error)}.`,
  /** The key of a lock has other data, or is forbidden. */
  unusableKey: (key: string, error: Error) => `Lock "${key}" cannot be acquired: ${quoted(error)}.`,
  /** By its `maxmemory-policy`, the server may delete locks that are held. */
  evicts: (policy: string) =>
    `Redis evicts keys when its memory is full (maxmemory-policy ${policy}). ` +
    'It may evict a held lock and grant it to another caller. ' +
    `${AVOID_EVICTION}.`,
});

const NOTICES = logAt('log', {
  outageOver: (member: Member | undefined, isRefusing: boolean) =>
    member === undefined
      ? sentences('The connection to Redis is back.', isRefusing ? undefined : 'Locks can be acquired again.')
      : `The connection to server ${member.name} of the quorum is back.`,
  grants: (member: Member | undefined) =>
    `${member === undefined ? 'Redis' : `Server ${member.name} of the quorum`} grants locks again.`,
});

/** Logs the state of the servers. No line has a token or a password. */
export const serverLog = { ...PROBLEMS, ...NOTICES };
