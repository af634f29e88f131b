// Says where the locks of a service are, for operators. It only reads the options, so it also works during an outage.
import { MALFORMED_ADDRESS, printAddress } from '../../../util/print-address.js';
import type { Endpoint, RedisEndpoint, ServerOptions } from '../../stores/connection/endpoint.js';
import { faultOfAddress, isIPv6 } from './server-address.js';

export interface LockLocation {
  /** The prefix of the keys in Redis, which begins with the client's own prefix. */
  readonly keyPrefix: string;
  /** The configured address, such as `redis.internal:6379`. It never contains a credential. */
  readonly server: string;
}

export function locationOf(endpoint: Endpoint, keyPrefix: string): LockLocation {
  if (endpoint.kind === 'memory') return { keyPrefix, server: 'this process (in memory)' };

  const nodes = endpoint.kind === 'quorum' ? endpoint.nodes : [endpoint];
  const servers = nodes.map(describeServer).join(', ');
  return {
    keyPrefix: (nodes[0]?.read().keyPrefix ?? '') + keyPrefix,
    server: endpoint.kind === 'quorum' ? `${servers} (quorum)` : servers,
  };
}

/** One node is enough to identify a Cluster, and one Sentinel to identify its group. */
function describeServer(endpoint: RedisEndpoint): string {
  if (endpoint.kind === 'cluster') return `${describeAddress(endpoint.startNodes[0])} (Cluster)`;

  const options = endpoint.read();
  const { sentinels, name, path, Connector, db } = options;
  // A node-redis client may have selected another database than the one in its options.
  const database = endpoint.client === undefined && Number(db) > 0 ? ` (database ${Number(db)})` : '';

  if (sentinels) return `${name ?? 'mymaster'} via Sentinel ${describeAddress(sentinels[0], 26379)}${database}`;
  if (Connector) return `a custom connector${database}`;
  if (path) return printAddress(path) + database;
  return describeAddress(options) + database;
}

function describeAddress({ host, port }: Pick<ServerOptions, 'host' | 'port'> = {}, defaultPort = 6379): string {
  // A misplaced password can end up in the host or the port.
  if (faultOfAddress({ host, port }) !== undefined) return MALFORMED_ADDRESS;

  const name = host ?? 'localhost';
  return `${isIPv6(name) ? `[${name}]` : name}:${port ?? defaultPort}`;
}
