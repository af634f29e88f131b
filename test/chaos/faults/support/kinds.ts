import { Redis, type RedisOptions } from 'ioredis';
import { Redis as Redis5 } from 'ioredis5';
import type { Connection } from 'nestjs-redis-lock';
import { createCluster, createSentinel } from 'redis';
import { useAppClient } from '../../../support/use-app-client.js';
import type { TopologyName, TopologyOf } from '../../harness/servers/start-topology.js';

/** A way to pass a connection to an app. */
export interface Kind<C = any> {
  readonly name: string;
  /** The `keyPrefix` that the passed client has. */
  readonly keyPrefix?: string;
  open(connection: C): Connection | readonly Connection[];
}

/** Settings of a client that would harm locks if the module used them. */
const UNSUITABLE = {
  keyPrefix: 'app:',
  maxRetriesPerRequest: null,
  enableOfflineQueue: false,
  autoResendUnfulfilledCommands: false,
  commandTimeout: 300,
  enableAutoPipelining: true,
  lazyConnect: true,
};

const OPTIONS: Kind = { name: 'options', open: (connection) => connection };

/**
 * The module only reads the addresses and the login from a client, and then opens its own connections. So two kinds of
 * client per topology are enough.
 */
export const KINDS: { readonly [Name in TopologyName]: readonly Kind<TopologyOf<Name>['connection']>[] } = {
  single: [
    { name: 'ioredis 6', open: clientOfIoredis },
    {
      name: 'ioredis 5, settings that do not suit locks',
      keyPrefix: UNSUITABLE.keyPrefix,
      open: (url) => useAppClient(new Redis5(url, { disconnectTimeout: 100, ...UNSUITABLE })),
    },
  ],
  sentinel: [OPTIONS, { name: 'node-redis', open: sentinelOfNodeRedis }],
  cluster: [
    OPTIONS,
    {
      name: 'node-redis',
      open: ({ cluster, options: { natMap = {}, redisOptions = {} } = {} }) =>
        createCluster({
          rootNodes: cluster.map((socket) => ({ socket })),
          nodeAddressMap: natMap,
          defaults: redisOptions,
        }),
    },
  ],
  quorum: [OPTIONS, { name: 'ioredis 5', open: (urls) => urls.map((url) => useAppClient(new Redis5(url))) }],
};

/** `connection` is a URL, or an options object if the app connects through a relay. */
function clientOfIoredis(connection: string | Pick<RedisOptions, 'host' | 'port' | 'password' | 'tls'>): Connection {
  const options = { disconnectTimeout: 100 };
  return useAppClient(
    typeof connection === 'string' ? new Redis(connection, options) : new Redis({ ...connection, ...options }),
  );
}

export function sentinelOfNodeRedis(connection: TopologyOf<'sentinel'>['connection']): Connection {
  const { name, sentinels, password, sentinelPassword, natMap = {} } = connection;
  return createSentinel({
    ...{ name, sentinelRootNodes: sentinels, nodeAddressMap: natMap },
    nodeClientOptions: { password },
    sentinelClientOptions: { password: sentinelPassword },
  });
}
