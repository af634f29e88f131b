import { KEEP_SETTINGS } from '../../../api/errors/remedies.js';
import type { NodeRedisClient } from '../../../api/interfaces/redis-client.interface.js';
import type { Address, AddressMap } from '../../stores/connection/address.js';
import type { CredentialsProvider, Login } from '../../stores/connection/credentials.js';
import type { ClusterEndpoint, RedisEndpoint, ServerOptions } from '../../stores/connection/endpoint.js';
import { wrongOption } from '../option-rules.js';
import { hasMethods, readOnce } from './app-client-options.js';
import { parseAddress } from './redis-address.js';
import { checkClusterTls, checkNodeRedisTls } from './tls-option.js';

const PASS_SENTINELS =
  'pass { sentinels: [{ host, port }], name, password } instead, or update redis to version 6. ' + KEEP_SETTINGS;
const PASS_NODES = `pass { cluster: [{ host, port }] } instead. ${KEEP_SETTINGS}`;

/**
 * Recognises the clients that `createClient()`, `createCluster()` and `createSentinel()` of node-redis make. Returns
 * `undefined` for anything else.
 *
 * @throws {RedisLockOptionsError} when the options of the client cannot be read, or the client ignores some of them.
 */
export function toNodeRedisEndpoint(client: object): RedisEndpoint | undefined {
  if ('getMasterNode' in client) return toSentinelEndpoint(client);
  if ('nodeClient' in client) return toClusterEndpoint(client);
  if ('tasksQueueLength' in client) {
    const remedy = 'pass a client that createClient() returns instead; locks need no pool';
    throw wrongOption('connection', 'a node-redis pool', remedy);
  }
  if (!isNodeRedisClient(client)) return undefined;

  checkNodeRedisTls(client.options);
  return { kind: 'server', isAppClient: true, read: readOnce(() => fromNodeRedis(client.options)), client };
}

function toSentinelEndpoint(client: object): RedisEndpoint {
  // In version 5, a Sentinel cannot be duplicated, so its options are out of reach.
  const options = privateOptionsOf(client) as NodeRedisSentinelOptions | undefined;
  if (options?.sentinelRootNodes === undefined) {
    throw wrongOption('connection', 'a node-redis Sentinel whose options cannot be read', PASS_SENTINELS);
  }

  checkNodeRedisTls(options.nodeClientOptions);
  checkNodeRedisTls(options.sentinelClientOptions);
  return { kind: 'server', isAppClient: true, read: readOnce(() => fromSentinels(options)) };
}

function toClusterEndpoint(client: object): ClusterEndpoint {
  const options = privateOptionsOf(client) as NodeRedisClusterOptions | undefined;
  if (options?.rootNodes === undefined) {
    throw wrongOption('connection', 'a node-redis Cluster whose options cannot be read', PASS_NODES);
  }

  checkClusterTls(options);
  return fromCluster(options, client);
}

/**
 * The options with which a Cluster or a Sentinel was made. They are private: only `duplicate()` passes them on, to the
 * constructor of the copy. So this calls `duplicate()` on a stand-in whose constructor keeps them.
 */
function privateOptionsOf(client: object): object | undefined {
  let options: object | undefined;
  function Copy(given: object): void {
    options = given;
  }

  // `duplicate()` takes the constructor from the prototype of its object, so the stand-in needs two levels.
  const standIn = Object.create(Object.create(client, { constructor: { value: Copy } }) as object) as object;
  const { duplicate } = client as { readonly duplicate?: (this: object) => unknown };
  duplicate?.call(standIn);
  return options;
}

function isNodeRedisClient(value: object): value is NodeRedisClient {
  const { isOpen, options } = value as Partial<NodeRedisClient>;
  const hasAllMethods = hasMethods(value, 'duplicate', 'sendCommand', 'ref', 'unref');
  const hasAllFields = typeof isOpen === 'boolean' && typeof options === 'object';
  return hasAllMethods && hasAllFields;
}

/** The object may also have any other option of `net.connect()` or `tls.connect()`. */
type SocketOptions = Partial<Address> & { readonly path?: string; readonly family?: number; readonly tls?: boolean };

/** Options of `createClient()` of node-redis that this package reads. */
interface NodeRedisOptions extends Login {
  readonly url?: string | undefined;
  readonly socket?: SocketOptions | undefined;
  readonly credentialsProvider?: CredentialsProvider | undefined;
  readonly database?: number | undefined;
  readonly name?: string | undefined;
  readonly keyPrefix?: string | Uint8Array | undefined;
}

/** Options of `createSentinel()`. */
interface NodeRedisSentinelOptions {
  readonly name: string;
  readonly sentinelRootNodes: readonly Address[];
  readonly nodeClientOptions?: NodeRedisOptions | undefined;
  readonly sentinelClientOptions?: NodeRedisOptions | undefined;
  readonly nodeAddressMap?: AddressMap | null | undefined;
  readonly keyPrefix?: string | Uint8Array | undefined;
}

/** Options of `createCluster()`. */
interface NodeRedisClusterOptions {
  readonly rootNodes: readonly NodeRedisOptions[];
  readonly defaults?: NodeRedisOptions | undefined;
  readonly nodeAddressMap?: AddressMap | null | undefined;
  readonly keyPrefix?: string | Uint8Array | undefined;
}

/** Translates options of node-redis into those of ioredis. */
function fromNodeRedis(options: NodeRedisOptions = {}): ServerOptions {
  const { socket = {}, username, password, credentialsProvider, database: db, name, keyPrefix = '' } = options;
  const { host, port, path, family, tls, ...others } = socket;

  return {
    host,
    port,
    path,
    family,
    username,
    credentialsProvider,
    db,
    connectionName: name,
    // node-redis also logs in a user without a password.
    password: username ? (password ?? '') : password,
    ...(tls ? { tls: others } : { socket: others }),
    keyPrefix: typeof keyPrefix === 'string' ? keyPrefix : Buffer.from(keyPrefix).toString(),
  };
}

function fromSentinels(options: NodeRedisSentinelOptions): ServerOptions {
  const { nodeClientOptions, sentinelClientOptions, keyPrefix, name, sentinelRootNodes, nodeAddressMap } = options;
  const { username, password, tls, credentialsProvider, socket } = fromNodeRedis(sentinelClientOptions);

  return {
    ...fromNodeRedis({ ...nodeClientOptions, keyPrefix }),
    name,
    sentinels: [...sentinelRootNodes],
    natMap: nodeAddressMap as ServerOptions['natMap'],
    sentinelUsername: username,
    sentinelPassword: password,
    sentinelTLS: tls as ServerOptions['sentinelTLS'],
    sentinelCredentials: credentialsProvider,
    sentinelSocket: socket,
  };
}

interface NodeRedisCluster {
  /** The nodes that the client has found. The host is `null` if the Cluster does not announce one. */
  readonly nodeByAddress?: ReadonlyMap<string, { readonly host: string | null; readonly port: number }>;
}

function fromCluster(
  { rootNodes, defaults = {}, nodeAddressMap: addressMap, keyPrefix }: NodeRedisClusterOptions,
  client: NodeRedisCluster,
): ClusterEndpoint {
  const roots = rootNodes.map((root) => fromRootNode(root, defaults));

  return {
    kind: 'cluster',
    isAppClient: true,
    addressMap,
    read: readOnce(() => fromNodeRedis({ ...defaults, keyPrefix })),
    // The configured addresses may be outdated. A connected client keeps discovering the current ones.
    get startNodes() {
      const found = [...(client.nodeByAddress?.values() ?? [])];
      return [...roots, ...found.flatMap(({ host, port }) => (host ? { host, port } : []))];
    },
  };
}

function fromRootNode({ url, ...root }: NodeRedisOptions, defaults: NodeRedisOptions): ServerOptions {
  const options = fromNodeRedis({ ...defaults, ...root, socket: { ...defaults.socket, ...root.socket } });
  if (url === undefined) return options;

  // The parts of a URL replace the separate options.
  const { host, port, username, password, tls } = parseAddress(url, 'connection');
  const login = username || password ? { username, password, credentialsProvider: undefined } : {};
  return { ...options, host, port, ...login, ...(tls && { tls: options.tls ?? {} }) };
}
