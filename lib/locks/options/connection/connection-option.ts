import { DEFAULT_CONNECTION } from '../../../api/constants.js';
import { printValue } from '../../../api/errors/print-value.js';
import { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';
import { IF_LOCKS_MOVE, LOCALHOST_IS_LOCAL } from '../../../api/errors/remedies.js';
import type { RedisLockModuleOptions } from '../../../api/interfaces/module-options.interface.js';
import type { RedisClient } from '../../../api/interfaces/redis-client.interface.js';
import { trimAndUnquote } from '../../../util/trim-and-unquote.js';
import type { Address } from '../../stores/connection/address.js';
import type { Endpoint, RedisEndpoint, ServerEndpoint, ServerOptions } from '../../stores/connection/endpoint.js';
import { wrongOption } from '../option-rules.js';
import { fromIoredis, hasMethods, isPlainObject, readOnce } from './app-client-options.js';
import { toCluster, toAppCluster, type ClusterClient } from './cluster-option.js';
import { toNodeRedisEndpoint } from './node-redis-option.js';
import { toQuorum } from './quorum-option.js';
import { readServer } from './redis-address.js';
import { isSet } from './server-address.js';
import { assertSizes } from './size-limits.js';
import { checkAppClientTls } from './tls-option.js';

/** Options of other clients and modules. ioredis would ignore them, and connect to localhost. */
const FOREIGN_OPTIONS = [
  'url',
  'uri',
  'urls',
  'socket',
  'nodes',
  'rootNodes',
  'client',
  'clients',
  'connection',
  'config',
  'redis',
  'redisOptions',
];

/** ioredis options have to contain at least one of these, or they do not say which Redis to use. */
const IDENTIFYING_OPTIONS = [
  'host',
  'port',
  'path',
  'sentinels',
  'db',
  'username',
  'password',
  'tls',
  'family',
  'keyPrefix',
  'Connector',
];

/** The usual settings of a Redis client. Other modules take them directly, so users also pass them to this one. */
const CLIENT_SETTINGS = new Set([
  ...IDENTIFYING_OPTIONS,
  ...FOREIGN_OPTIONS,
  'cluster',
  'sentinelUsername',
  'sentinelPassword',
  'sentinelTLS',
  'enableTLSForSentinelMode',
  'natMap',
  'connectionName',
  'connectTimeout',
]);

const WHAT_TO_PASS =
  'pass a redis:// URL, ioredis options, { cluster: [...] }, an ioredis or node-redis client, ' +
  'or an array of them for a quorum';

/** For an object that may be a mock of a client, such as one of ioredis-mock. */
const INSTEAD_OF_MOCK = `${WHAT_TO_PASS}. In a test, import RedisLockTestingModule instead of passing a mock`;

const MEMORY_ALONE =
  "pass connection: 'memory:' without anything else; " + 'in-memory locks have no address, database or replicas';

/**
 * Reads the option `connection`, in any of its forms, without connecting.
 *
 * @throws {RedisLockOptionsError} when it does not say which Redis to use.
 */
export function endpointOf(options: RedisLockModuleOptions): Endpoint {
  // An explicit `undefined` probably comes from an environment variable that is not set. With the default, each machine
  // would lock on its own localhost.
  if ('connection' in options && (options.connection as unknown) === undefined) {
    throw wrongOption(
      'connection',
      'undefined',
      `${WHAT_TO_PASS}, or leave it out for ${DEFAULT_CONNECTION}. ${LOCALHOST_IS_LOCAL}`,
    );
  }

  const { connection = DEFAULT_CONNECTION } = options;
  const endpoint = toEndpoint(connection);
  checkClientPrefix(endpoint);
  return endpoint;
}

/** Whether an option with this name belongs in `connection`. */
export function isClientSetting(name: string): boolean {
  return CLIENT_SETTINGS.has(name);
}

/**
 * @param unknownOptions - the names of the options that the module got, but does not have.
 * @throws {RedisLockOptionsError} when one of them belongs in `connection`.
 */
export function assertNoClientSettings(unknownOptions: readonly string[]): void {
  const option = unknownOptions.find(isClientSetting);
  if (option === undefined) return;

  // The value is not printed, because it may contain a password.
  const message =
    `Unknown option "${option}" of the lock module. Put it into "connection", ` +
    "as in { connection: { host, port, password } } or { connection: 'redis://localhost:6379' }. " +
    `${IF_LOCKS_MOVE}.`;
  throw new RedisLockOptionsError({ option, message });
}

/**
 * @throws {RedisLockOptionsError} when the `keyPrefix` of the client is too long, or would put the keys of one lock
 *   into different slots of a Cluster.
 */
function checkClientPrefix(endpoint: Endpoint): void {
  if (endpoint.kind === 'memory') return;

  const servers = endpoint.kind === 'quorum' ? endpoint.nodes : [endpoint];
  for (const server of servers) {
    const prefix = server.read().keyPrefix ?? '';
    assertSizes({ keyPrefix: prefix }, 'connection.');

    const remedy = clientPrefixRemedy(prefix);
    if (remedy !== undefined) throw wrongOption('connection.keyPrefix', printValue(prefix), remedy);
  }
}

function clientPrefixRemedy(prefix: string): string | undefined {
  // With empty braces, Redis hashes each key as a whole.
  if (/^[^{]*\{\}/u.test(prefix)) return 'its first braces are empty; put a word between them, or leave them out';
  // With an open brace, the hash tag begins in the prefix and ends in the key.
  if (/^[^{]*\{[^}]+$/u.test(prefix)) return 'it has an unclosed brace; close the brace, or leave it out';
  return undefined;
}

function toQuorumNode(connection: unknown): RedisEndpoint {
  if (Array.isArray(connection)) {
    throw wrongOption('connection', 'a nested array', 'pass one array of independent servers');
  }
  return toEndpoint(connection) as RedisEndpoint;
}

function toEndpoint(connection: unknown): Endpoint {
  if (Array.isArray(connection)) {
    if (connection.some(isMemory)) throw wrongOption('connection', "an array with 'memory:' in it", MEMORY_ALONE);
    return toQuorum(connection.map(toQuorumNode));
  }

  if (isMemory(connection)) {
    if (trimAndUnquote(connection).length === 'memory:'.length) return { kind: 'memory' };
    throw wrongOption('connection', "'memory:' with text after it", MEMORY_ALONE);
  }

  if (typeof connection === 'number' || typeof connection === 'string') {
    return toServer(readServer(connection, 'connection'));
  }
  if (typeof connection !== 'object' || connection === null) {
    throw wrongOption('connection', printValue(connection), WHAT_TO_PASS);
  }

  return toAppEndpoint(connection) ?? readOptionsObject(connection);
}

/** Returns `undefined` if the object is not a client of ioredis or node-redis. */
function toAppEndpoint(client: object): RedisEndpoint | undefined {
  if (!isIoredisClient(client)) return toNodeRedisEndpoint(client);

  checkAppClientTls(client);
  return client.isCluster === true ? toAppCluster(client as ClusterClient) : toAppServer(client);
}

/** Reads options of ioredis, or `{ cluster, options }`. */
function readOptionsObject(connection: object): RedisEndpoint {
  if (!isPlainObject(connection)) {
    throw wrongOption('connection', 'an object that is not an ioredis or node-redis client', INSTEAD_OF_MOCK);
  }
  if ('cluster' in connection) return toCluster(connection);

  const foreign = FOREIGN_OPTIONS.find((name) => name in connection);
  if (foreign !== undefined) {
    throw wrongOption('connection', `an object with "${foreign}", which ioredis does not know`, WHAT_TO_PASS);
  }

  const options = readServer(connection, 'connection');
  if (!IDENTIFYING_OPTIONS.some((name) => isSet(connection, name))) {
    throw wrongOption('connection', `an object with none of ${IDENTIFYING_OPTIONS.join(', ')}`, INSTEAD_OF_MOCK);
  }
  return toServer(options);
}

function toServer(options: ServerOptions): ServerEndpoint {
  return { kind: 'server', isAppClient: false, read: () => options };
}

/**
 * Locks are stored in the database that the client uses now: that of its options, or of its last `select()`. The
 * address is the configured one, even if the client has been redirected to another server during a maintenance.
 */
function toAppServer(client: RedisClient): ServerEndpoint {
  const { condition, prevCondition, maintConfiguredEndpoint } = client as IoredisState;
  const db = (prevCondition ?? condition)?.select ?? client.options.db;
  const read = (): ServerOptions => ({ ...fromIoredis(client.options), ...maintConfiguredEndpoint, db });
  return { kind: 'server', isAppClient: true, read: readOnce(read) };
}

/** The connection state of `Redis` in ioredis 5 and 6, which `RedisClient` does not declare. */
interface IoredisState {
  readonly condition?: { readonly select?: number } | null;
  /** The state of the previous connection, until the next one is ready. */
  readonly prevCondition?: { readonly select?: number } | null;
  readonly maintConfiguredEndpoint?: Address | null;
}

function isIoredisClient(value: object): value is RedisClient {
  const hasAllMethods = hasMethods(value, 'evalsha', 'eval', 'duplicate', 'subscribe', 'on', 'off', 'connect');
  return hasAllMethods && typeof (value as Partial<RedisClient>).status === 'string';
}

/** The scheme of a URL may be in upper case. */
export function isMemory(connection: unknown): connection is string {
  return typeof connection === 'string' && /^memory:/iu.test(trimAndUnquote(connection));
}
