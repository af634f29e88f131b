import { databaseOfNodeRedis, rejectAfterTimeout } from './client-database.js';
import { loginOf } from './credentials.js';
import type { ServerEndpoint, ServerOptions } from './endpoint.js';
import { assertIoredis, completeOptions, newClient } from './ioredis.js';
import type { SentinelReport } from './sentinel-report.js';
import { SentinelResolver } from './sentinel-resolver.js';
import type { CreateClient } from './session.js';

/** Creates the ioredis clients for one server, from the user's options or from those of the app's client. */
export interface ClientFactory {
  /** The client options that the store itself needs. `db` may still change until the first client is created. */
  readonly options: { readonly keyPrefix: string; readonly db: number; readonly enableReadyCheck: boolean };
  /** Whether idle connections let the process exit. True if the app passed a client, which then decides that. */
  readonly isBackground: boolean;
  readonly createClient: CreateClient;
  /** What each Sentinel has last reported. Only set if this package queries the Sentinels itself. */
  readonly sentinelReports?: () => readonly SentinelReport[];
}

/**
 * Options that override the user's in every ioredis client. The client must not reconnect or resend commands, because
 * `Connection` does both. It must also only connect to a master, and return the reply types that the decoders expect.
 */
const FORCED_OPTIONS = {
  lazyConnect: true,
  retryStrategy: null,
  reconnectOnError: null,
  enableOfflineQueue: false,
  enableReadyCheck: false,
  enableAutoPipelining: false,
  commandTimeout: undefined,
  socketTimeout: undefined,
  connectTimeout: 0,
  // On disconnect, ioredis keeps the process alive this long, even if the socket has already closed.
  disconnectTimeout: 100,
  // How often the kernel checks an idle connection. This also keeps firewalls from dropping it. Load balancers that
  // terminate TCP, such as HAProxy, still close it when it is idle.
  keepAlive: 15_000,
  // The store adds the client's prefix to its keys itself.
  keyPrefix: '',
  monitor: false,
  readOnly: false,
  role: 'master',
  replyMapping: 'legacy',
  // Avoids HELLO and CLIENT SETINFO. Some proxies, such as twemproxy, close the connection on an unknown command.
  protocol: 2,
  disableClientInfo: true,
  stringNumbers: false,
} as const;

/** Extra options for an app that passes its own `Connector`. That connector then queries the Sentinels. */
const CONNECTOR_OPTIONS = {
  // Without this flag, ioredis ignores the `tls` option when it finds the master through Sentinels.
  enableTLSForSentinelMode: true,
  // Leaves the old master as soon as a Sentinel names another one.
  failoverDetector: true,
  // ioredis would wait forever for a Sentinel that does not reply.
  sentinelCommandTimeout: 1_000,
  sentinelRetryStrategy: null,
  sentinelReconnectStrategy: undefined,
};

export function clientFactoryFor(endpoint: ServerEndpoint): ClientFactory {
  const { client, isAppClient, read } = endpoint;
  if (isAppClient) return clientFactoryWith(endpoint, client && databaseOfNodeRedis(client));

  // Reading the options here makes an app with invalid ones fail at startup.
  const options = completeOptions(read());
  return clientFactoryWith({ ...endpoint, read: () => options });
}

/**
 * Creates a factory whose clients all use the same database, even if the app selects another one later. Locks in two
 * databases would not exclude each other.
 *
 * @param database - overrides the database in the options. No client is created before it is known.
 */
export function clientFactoryWith(
  { read, isAppClient }: ServerEndpoint,
  database?: Promise<number | undefined>,
): ClientFactory {
  assertIoredis();
  const { keyPrefix, enableReadyCheck, sentinels, Connector, db } = read();
  const fixed = { keyPrefix: keyPrefix ?? '', db: db ?? 0, enableReadyCheck: enableReadyCheck ?? true };

  function withOptions(readExtraOptions: () => ServerOptions): CreateClient {
    return async (_session, overrides) => {
      fixed.db = (await Promise.race([database, rejectAfterTimeout()])) ?? fixed.db;

      const options = { ...read(), db: fixed.db, ...readExtraOptions() };
      const { credentialsProvider } = options;
      const login = credentialsProvider && (await loginOf(credentialsProvider));
      return newClient({ ...options, ...login, ...FORCED_OPTIONS, ...overrides });
    };
  }

  const factory = { options: fixed, isBackground: isAppClient };
  if (!sentinels) return { ...factory, createClient: withOptions(() => ({})) };
  if (Connector) return { ...factory, createClient: withOptions(() => CONNECTOR_OPTIONS) };

  const createMasterClient = withOptions(() => ({ sentinels: null }));
  const createSentinelClient = withOptions(() => sentinelOptionsOf(read()));
  const resolver = new SentinelResolver(read(), createSentinelClient, createMasterClient);
  return {
    ...factory,
    createClient: (session, overrides) => resolver.createClient(session, overrides),
    sentinelReports: () => resolver.reports,
  };
}

/** The options to override when connecting to a Sentinel instead of the master. */
function sentinelOptionsOf(options: ServerOptions): ServerOptions {
  return {
    sentinels: null,
    db: 0,
    connectionName: null,
    username: options.sentinelUsername,
    password: options.sentinelPassword,
    tls: options.sentinelTLS,
    credentialsProvider: options.sentinelCredentials,
    socket: options.sentinelSocket,
  };
}
