import { quoted } from '../../errors/print-value.js';
import { SERVERNAME_ADVICE } from '../../stores/connection/socket.js';
import { problem, type Finding } from './finding.js';

export const REPLICA = problem(
  'role',
  'The server is a replica, and locks need the master.',
  'Use the address of the master (the primary endpoint), or name its Sentinels.',
);

export const CLUSTER_NODE = problem(
  'role',
  'The server is a node of a Cluster, but it was given as a single server.',
  'Pass --cluster here, and connection: { cluster: [{ host, port }] } to the module.',
);

export const SENTINEL = problem(
  'role',
  'The server is a Sentinel, which stores no keys.',
  'Pass --sentinel NAME here, and connection: { sentinels, name } to the module.',
);

/** What to do about an error. The first match counts. */
const REMEDIES: readonly (readonly [RegExp, string])[] = [
  [
    /altnames/u,
    "Use the host name in the server's certificate. " +
      'If another address has to be dialed, such as one that Sentinels or a Cluster announce, pass that name as --sni. ' +
      'The module then needs it as servername in tls (for a Cluster in options.redisOptions.tls).',
  ],
  [/cluster support disabled/iu, 'Leave out --cluster, because this server is not a node of a Cluster.'],
  [/NOPERM.*cluster/isu, 'Allow +cluster|slots to the user.'],
  [/CLUSTERDOWN|no master with slots/u, 'Repair the Cluster, so that each slot has a master.'],
  [/\bsentinels?\b/iu, 'Check the URLs of the Sentinels, the name of the master, and REDIS_SENTINEL_PASSWORD.'],
  [
    /NOAUTH|WRONGPASS|invalid password/u,
    'Check the user and the password in the URL: redis://user:password@host:port. Keep rediss:// for TLS. ' +
      'Without a URL, check REDIS_PASSWORD.',
  ],
  [/refuses database/u, 'Check the number of the database in the URL, and allow +select to the user.'],
  [/certificate required|bad certificate|unknown ca/iu, 'Pass a client certificate as --tls-cert and --tls-key.'],
  [/certificate/iu, "If the server's certificate comes from a private CA, pass that CA as --tls-ca."],
  [
    /TLS|SSL/u,
    'Use a URL with rediss:// if the server expects TLS, and redis:// if it does not. ' +
      'With redis://, the password is not encrypted.',
  ],
  [/max number of clients/u, 'Raise maxclients on the server, or close connections that are not needed.'],
  [/\bDENIED\b/u, 'Set a password on the server, because it is in protected mode.'],
  [
    /\bOOM\b/u,
    'Free some memory on the server, or raise maxmemory. ' +
      'Do not flush it or let it evict keys: that deletes held locks.',
  ],
  [
    /NOREPLICAS/u,
    'Bring the replicas back, or lower min-replicas-to-write. With a lower value, a failover can lose more locks.',
  ],
  [/MISCONF/u, 'Repair the disk of the server, which refuses writes while it cannot save.'],
  [/\b(?:LOADING|BUSY)\b/u, 'Wait until the server has loaded its data or finished its script, and check again.'],
  [/ENOTFOUND|EAI_AGAIN/u, 'Check the host name.'],
  [/ECONNREFUSED|ENOENT/u, 'Check the address, and that the server is running.'],
];

const DEFAULT_REMEDY = 'Check that the server is running and not overloaded, and that no firewall or proxy blocks it.';

/** The finding for an error that ended a check. */
export function explainFailure(check: Finding['check'], error: unknown): Finding {
  const reason = reasonOf(error);
  if (/\b(?:READONLY|MASTERDOWN)\b/u.test(reason)) return REPLICA;
  if (/\b(?:MOVED|CROSSSLOT)\b/u.test(reason)) return CLUSTER_NODE;

  const [, remedy = DEFAULT_REMEDY] = REMEDIES.find(([pattern]) => pattern.test(reason)) ?? [];
  const what = check === 'connection' ? 'The server cannot be used' : 'The check failed';
  return problem(check, `${what}: ${reason}.`, remedy);
}

export function reasonOf(error: unknown): string {
  const text = error instanceof Error ? quoted(error) : String(error);
  return text
    .replace(/^the connection is down: /u, '')
    .replace(`; ${SERVERNAME_ADVICE}`, '')
    .trim();
}
