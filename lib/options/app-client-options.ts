import type { ServerOptions } from '../stores/connection/endpoint.js';

/** What an app may change while it runs. */
const LOGIN_OPTIONS = 'username password credentialsProvider sentinelUsername sentinelPassword sentinelCredentials';

/** What other connections to the same server need. A client changes other options for itself, or works because of them. */
const CONNECTION_OPTIONS = `${LOGIN_OPTIONS} host port path family tls db keyPrefix connectionName enableReadyCheck noDelay Connector sentinels name natMap updateSentinels sentinelTLS enableTLSForSentinelMode`;

/** Copies the options of a client of ioredis that the app lends. A `Connector` of the app may need options of its own. */
export function fromIoredis(options: ServerOptions): ServerOptions {
  return options.Connector ? { ...options } : pick(options, CONNECTION_OPTIONS);
}

/** Reads the options of a lent client now, and from then on only its login. */
export function readOnce(read: () => ServerOptions): () => ServerOptions {
  const copy = read();
  return () => ({ ...copy, ...pick(read(), LOGIN_OPTIONS) });
}

function pick(options: ServerOptions, names: string): ServerOptions {
  return Object.fromEntries(names.split(' ').map((name) => [name, options[name as keyof ServerOptions]]));
}
