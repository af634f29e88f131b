import { quoted } from '../../../api/errors/print-value.js';
import {
  CERTIFICATE_FAILURES,
  IF_PRIVATE_CA,
  LOOKUP_FAILURE,
  remedyFor,
  SERVERNAME_ADVICE,
  type RemedyTable,
} from '../../../api/errors/remedies.js';
import { ConnectionDown } from '../../../locks/stores/connection/redis-failure.js';
import { problem, type Finding } from './finding.js';

export const REPLICA = problem(
  'role',
  'The server is a replica, which is read-only. Locks need the master.',
  remedyFor('READONLY') ?? '',
);

/** `REPLICA` for a server whose address comes from Sentinels or from a Cluster. */
export const FORMER_MASTER = problem(
  'role',
  REPLICA.message,
  'Check again when the failover is over. If there is none, find out why this replica is still reported as the master.',
);

export const CLUSTER_NODE = problem(
  'role',
  'The server is a Cluster node, but was passed as an independent server.',
  'Pass --cluster here, and connect your app to it as a Cluster.',
);

export const SENTINEL = problem(
  'role',
  'The server is a Sentinel, which stores no keys.',
  'Pass --sentinel NAME here, and connect your app through the Sentinels too.',
);

/** What to do about states of a server that `remedyFor()` does not know. */
const STATE_REMEDIES: RemedyTable = [
  ['slots', remedyFor('CLUSTERDOWN') ?? ''],
  [/\b(?:LOADING|BUSY)\b/u, 'Wait until the server has loaded its data or finished its script, and check again.'],
  [/max number of clients/u, 'Raise maxclients on the server, or close unneeded connections.'],
];

const CHECK_SCHEME =
  'Use a rediss:// URL if the server expects TLS, and redis:// if it does not. ' +
  'With redis://, the password is not encrypted. ' +
  'If the server requires a client certificate, pass --tls-cert and --tls-key.';

/** What to do about any other error. */
const REMEDIES: RemedyTable = [
  [
    CERTIFICATE_FAILURES.wrongName,
    "Use the host name in the server's certificate. " +
      'If you must use another address, such as one that Sentinels or a Cluster announce, pass that name as --sni. ' +
      'The module then needs it as servername in tls (for a Cluster in options.redisOptions.tls).',
  ],
  [/cluster support disabled/iu, 'Leave out --cluster: this server is not a Cluster node.'],
  [/NOPERM.*cluster/isu, 'Grant +cluster|slots to the user.'],
  [
    'sentinel',
    'Check the Sentinel URLs, the master name, and REDIS_SENTINEL_PASSWORD. ' +
      'For a private CA, pass --tls-ca, and for a client certificate, --tls-cert and --tls-key. ' +
      'If only the master uses TLS, add ?sentinelTLS=false to the first URL.',
  ],
  [
    /NOAUTH|WRONGPASS|invalid password/u,
    'Check the user and password in the URL: redis://user:password@host:port. Keep rediss:// for TLS. ' +
      'REDIS_PASSWORD is only read if there is no URL. The user has to exist on every node, including replicas.',
  ],
  ['database', 'Check the database number in the URL, and grant +select to the user.'],
  [CERTIFICATE_FAILURES.ofClient, 'Pass a client certificate as --tls-cert and --tls-key.'],
  [CERTIFICATE_FAILURES.untrusted, `${IF_PRIVATE_CA} as --tls-ca.`],
  [/TLS handshake \(ETIMEDOUT\)/u, `Check that the server is not overloaded. ${CHECK_SCHEME}`],
  ['tls', CHECK_SCHEME],
  [/TLS|SSL/u, CHECK_SCHEME],
  [/\bDENIED\b/u, 'Set a password on the server, because it is in protected mode.'],
  [LOOKUP_FAILURE, 'Check the host name, and that DNS works on this machine.'],
  [/ECONNREFUSED|ENOENT/u, 'Check the address, and that the server is running and accepts connections.'],
];

const DEFAULT_REMEDY =
  'Check that the server is running and not overloaded, and that no firewall or proxy blocks the connection. ' +
  'If a rediss:// URL times out, also check that the port has TLS.';

/** The finding for an error that ended a check. */
export function explainFailure(check: Finding['check'], error: unknown): Finding {
  const reason = reasonOf(error);
  if (/\b(?:READONLY|MASTERDOWN)\b/u.test(reason)) return REPLICA;
  if (/\b(?:MOVED|CROSSSLOT)\b/u.test(reason)) return CLUSTER_NODE;

  const remedy = remedyForState(error) ?? remedyFor(error, REMEDIES) ?? DEFAULT_REMEDY;
  const what = check === 'connection' ? 'The server cannot be used' : 'The check failed';
  return problem(check, `${what}: ${reason}.`, remedy);
}

/**
 * The remedy if the state of the server has caused an error, such as full memory. A server in such a state may refuse
 * any command, so each check has to rule that out before it blames a permission or a proxy.
 */
export function remedyForState(error: unknown): string | undefined {
  return remedyFor(error) ?? remedyFor(error, STATE_REMEDIES);
}

export function reasonOf(error: unknown): string {
  if (error instanceof ConnectionDown && error.cause !== undefined) return reasonOf(error.cause);

  const text = Error.isError(error) ? quoted(error) : String(error);
  return text.replace(`; ${SERVERNAME_ADVICE}`, '').trim();
}
