import { Redis } from 'ioredis';
import { databaseOfNodeRedis, rejectAfterTimeout } from './client-database.js';
import { loginOf } from './credentials.js';
import type { ServerEndpoint, ServerOptions } from './endpoint.js';
import { SentinelResolver } from './sentinel-resolver.js';
import type { ServerRoute } from './server-route.js';
import { SocketConnector } from './socket-connector.js';

/** Makes the connections of one store. */
export interface ClientFactory {
  /** What the user set. */
  readonly options: { readonly keyPrefix: string; readonly db: number; readonly enableReadyCheck: boolean };
  /** Whether the process may end while these connections are idle: if the app lends a client, that one decides. */
  readonly isBackground: boolean;
  readonly route: ServerRoute;
}

/**
 * Settings of every client that a `Connection` uses. Such a client connects once and sends nothing twice, because
 * `Connection` does both. Whatever else the options of a user say, replies have the types that scripts are decoded
 * from, and the server is one that takes writes.
 */
const OWN_SETTINGS = {
  lazyConnect: true,
  retryStrategy: null,
  reconnectOnError: null,
  enableOfflineQueue: false,
  enableReadyCheck: false,
  enableAutoPipelining: false,
  commandTimeout: undefined,
  socketTimeout: undefined,
  connectTimeout: 0,
  // ioredis waits this long for a socket to close, even for one that is closed already, and keeps the process alive.
  disconnectTimeout: 100,
  // How often the kernel checks an idle connection. This also keeps firewalls from dropping it.
  // Balancers that end the connection themselves, such as HAProxy, still close it when it is idle.
  keepAlive: 15_000,
  // Commands name keys as the server has them.
  keyPrefix: '',
  monitor: false,
  readOnly: false,
  role: 'master',
  replyMapping: 'legacy',
  // Some proxies, such as twemproxy, close the connection at a command that they do not know: HELLO or CLIENT SETINFO.
  protocol: 2,
  disableClientInfo: true,
  stringNumbers: false,
} as const;

/** For a connector of the app that asks Sentinels itself, as that of ioredis does. */
const THROUGH_CONNECTOR = {
  // Without it, ioredis ignores `tls` behind Sentinels.
  enableTLSForSentinelMode: true,
  // Leaves the old master as soon as a Sentinel names another one.
  failoverDetector: true,
  // ioredis would wait forever for a Sentinel that does not answer.
  sentinelCommandTimeout: 1_000,
  sentinelRetryStrategy: null,
  sentinelReconnectStrategy: undefined,
};

export function clientFactoryFor(endpoint: ServerEndpoint): ClientFactory {
  const { client, isLent, read } = endpoint;
  if (isLent) return clientFactoryWith(endpoint, client && databaseOfNodeRedis(client));
  // ioredis refuses some options, and the app should not start then.
  const { options } = new Redis({ ...read(), lazyConnect: true } as object);
  return clientFactoryWith({ ...endpoint, read: () => options });
}

/**
 * `database`: in place of that in the options. No connection is made before it is known. All locks are in one database,
 * also if the app selects another one later: in two, they would not exclude each other.
 */
export function clientFactoryWith(
  { read, isLent }: ServerEndpoint,
  database?: Promise<number | undefined>,
): ClientFactory {
  const { keyPrefix, enableReadyCheck, sentinels, Connector, db } = read();
  const settled = { keyPrefix: keyPrefix ?? '', db: db ?? 0, enableReadyCheck: enableReadyCheck ?? true };
  const to =
    (others: () => ServerOptions): ClientFactory['route'] =>
    async (_session, settings) => {
      settled.db = (await Promise.race([database, rejectAfterTimeout()])) ?? settled.db;
      const options = { ...read(), db: settled.db, ...others() };
      const { credentialsProvider, socket } = options;
      const login = credentialsProvider && (await loginOf(credentialsProvider));
      const connector = socket && { Connector: SocketConnector };
      return new Redis({ ...options, ...connector, ...login, ...OWN_SETTINGS, ...settings } as object);
    };
  const clients = { options: settled, isBackground: isLent };
  if (!sentinels) return { ...clients, route: to(() => ({})) };
  if (Connector) return { ...clients, route: to(() => THROUGH_CONNECTOR) };
  const toServer = to(() => ({ sentinels: null }));
  const toSentinel = to(() => ofSentinels(read()));
  return { ...clients, route: new SentinelResolver(read(), toSentinel, toServer).route };
}

/** What is different for the Sentinels themselves. */
function ofSentinels(options: ServerOptions): ServerOptions {
  const { sentinelUsername: username, sentinelPassword: password, sentinelTLS: tls } = options;
  return {
    ...{ sentinels: null, db: 0, connectionName: null },
    ...{ username, password, tls, credentialsProvider: options.sentinelCredentials, socket: options.sentinelSocket },
  };
}
