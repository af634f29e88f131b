import type { ClusterOptions, RedisOptions } from 'ioredis';
import { printValue } from '../../../api/errors/print-value.js';
import { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';
import type { RedisClient } from '../../../api/interfaces/redis-client.interface.js';
import type { ClusterEndpoint } from '../../stores/connection/endpoint.js';
import { wrongOption } from '../option-rules.js';
import { fromIoredis, readOnce } from './app-client-options.js';
import { readIoredisText } from './ioredis-text.js';
import { parseAddress, readServer } from './redis-address.js';
import { checkedAddress } from './server-address.js';
import { checkTls } from './tls-option.js';

type Options = ClusterOptions & RedisOptions;

/** What a `Cluster` of ioredis 5 or 6 has in addition to `RedisClient`. */
export interface ClusterClient extends RedisClient {
  readonly options: Options & RedisClient['options'];
  readonly startupNodes: readonly (string | number | RedisOptions)[];
  /** The clients of all nodes to which it has connections. */
  nodes(): readonly { readonly options: RedisOptions }[];
}

/**
 * Reads the option `{ cluster, options }`.
 *
 * @throws {RedisLockOptionsError} when there is no node, or an option is wrong.
 */
export function toCluster(connection: { readonly cluster?: unknown; readonly options?: unknown }): ClusterEndpoint {
  const { cluster } = connection;
  if (!Array.isArray(cluster) || cluster.length === 0) {
    const remedy = 'pass an array of at least one node, as in [{ host, port }]';
    throw wrongOption('connection.cluster', printValue(cluster), remedy);
  }

  const unknown = Object.keys(connection).find((name) => name !== 'cluster' && name !== 'options');
  if (unknown !== undefined) {
    const option = `connection.${unknown}`;
    const message = `Unknown option "${option}". Pass ioredis options as { cluster, options }.`;
    throw new RedisLockOptionsError({ option, message });
  }

  const nodes = cluster.map(toNode);
  const options = readClusterOptions(connection.options ?? {});
  const shared = sharedOptions(options, nodes);
  checkTls({ ...options, ...shared }, 'connection.options');

  return {
    kind: 'cluster',
    isAppClient: false,
    dnsOptions: options,
    addressMap: options.natMap,
    read: () => ({ ...shared }),
    startNodes: ownOptions(cluster, nodes),
  };
}

function readClusterOptions(given: Options): Options {
  const options = readIoredisText(given, 'connection.options');
  if (!options.redisOptions) return options;

  return { ...options, redisOptions: checkedAddress(options.redisOptions, 'connection.options.redisOptions') };
}

/** Reads the options of the app's ioredis `Cluster`. It need not be connected. */
export function toAppCluster(client: ClusterClient): ClusterEndpoint {
  const { options, startupNodes } = client;
  const nodes = startupNodes.map((node) => {
    if (typeof node === 'string') return parseAddress(node.includes('://') ? node : `redis://${node}`, 'connection');
    return typeof node === 'number' ? { port: node } : node;
  });
  const own = ownOptions(startupNodes, nodes);

  return {
    kind: 'cluster',
    isAppClient: true,
    dnsOptions: options,
    addressMap: options.natMap,
    // An app may rotate the password on the clients of the nodes, so their login comes first.
    read: readOnce(() => fromIoredis(sharedOptions(options, nodes, client.nodes()[0]?.options))),
    // The configured addresses may be outdated. A connected client keeps discovering the current ones.
    get startNodes() {
      return [...own, ...client.nodes().map(({ options: { host, port } }) => ({ host, port }))];
    },
  };
}

/**
 * The options for all nodes, including the login and the TLS of a start node. ioredis alone would connect to the nodes
 * that it discovers without those.
 */
function sharedOptions(options: Options, nodes: readonly RedisOptions[], ofNodeClient?: RedisOptions): RedisOptions {
  const { redisOptions } = options;
  const sources = [redisOptions, options, ...nodes];
  const { username, password } = [ofNodeClient, ...sources].find(hasLogin) ?? {};

  return {
    ...redisOptions,
    keyPrefix: [options, redisOptions].find((source) => source?.keyPrefix)?.keyPrefix,
    ...(hasLogin({ username, password }) && { username, password }),
    tls: sources.find((source) => source?.tls)?.tls,
  };
}

function hasLogin(options: RedisOptions | null | undefined): boolean {
  return Boolean(options?.username) || Boolean(options?.password);
}

/**
 * The options in which the start nodes differ. The login is shared. So is the TLS of a URL, because the shared options
 * may add a CA to it.
 */
function ownOptions(cluster: readonly unknown[], nodes: readonly RedisOptions[]): readonly RedisOptions[] {
  return nodes.map(({ username: _username, password: _password, tls, ...own }, index) =>
    tls && typeof cluster[index] !== 'string' ? { ...own, tls } : own,
  );
}

function toNode(node: unknown): RedisOptions {
  if (['string', 'number', 'object'].includes(typeof node) && node !== null) {
    return readServer(node as object, 'connection.cluster');
  }

  const remedy = 'pass each node as { host, port } or as a URL';
  throw wrongOption('connection.cluster', `an array with ${printValue(node)}`, remedy);
}
