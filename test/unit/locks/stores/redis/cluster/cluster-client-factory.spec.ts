import { expect, it } from '@jest/globals';
import { Cluster, type ClusterOptions, type Redis } from 'ioredis';
import { createCluster } from 'redis';
import { toAppCluster, type ClusterClient } from '../../../../../../lib/locks/options/connection/cluster-option.js';
import { toNodeRedisEndpoint } from '../../../../../../lib/locks/options/connection/node-redis-option.js';
import type { ClusterEndpoint } from '../../../../../../lib/locks/stores/connection/endpoint.js';
import type { Session } from '../../../../../../lib/locks/stores/connection/session.js';
import { ClusterClientFactory } from '../../../../../../lib/locks/stores/redis/cluster/cluster-client-factory.js';

/** Creates the clients for the start nodes, after the app's Cluster client has discovered a node not in its options. */
async function startClients(client: Cluster, password?: string): Promise<readonly Redis[]> {
  const nodes = new ClusterClientFactory(toAppCluster(client as unknown as ClusterClient));
  Object.assign(client, { nodes: () => [{ options: { host: '127.0.0.9', port: 7_009, password } }] });
  const startNodes = await nodes.startNodes();
  return Promise.all(startNodes.map((createClient) => createClient({} as Session)));
}

const RECORDS = [7_001, 7_002].map((port) => ({ name: `node-${port}`, port, priority: 1, weight: 1 }));

it.each<[string, string, Pick<ClusterOptions, 'dnsLookup' | 'resolveSrv' | 'useSRVRecords'>, readonly string[]]>([
  ['its name, because certificates are for names', 'redis.example', {}, ['redis.example:7000']],
  [
    'the address that the app resolves the name to',
    'redis.example',
    { dnsLookup: (name, callback) => callback(null, `${name}.local`) },
    ['redis.example.local:7000'],
  ],
  [
    'the records of a service',
    '_redis._tcp.example',
    { useSRVRecords: true, resolveSrv: (_, callback) => callback(null, RECORDS) },
    ['node-7001:7001', 'node-7002:7002'],
  ],
  ['an address', '::1', { useSRVRecords: true }, ['::1:7000']],
])('a start node of a Cluster is reached by %s', async (_, host, options, expected) => {
  const clients = await startClients(new Cluster([{ host, port: 7_000 }], { ...options, lazyConnect: true }));
  expect(clients.map((each) => `${each.options.host}:${each.options.port}`)).toEqual([...expected, '127.0.0.9:7009']);
});

it('all nodes of a Cluster client of the app get the password that its clients have by now', async () => {
  const client = new Cluster([{ host: '127.0.0.1', port: 7_000, password: 'old' } as object], { lazyConnect: true });
  const clients = await startClients(client, 'new');
  expect(clients.map((each) => each.options.password)).toEqual(['new', 'new']);
});

it('the nodes that a Cluster client of node-redis has found by now are queried too', async () => {
  const client = createCluster({ rootNodes: [{ url: 'redis://127.0.0.1:7000' }] });
  const nodes = new ClusterClientFactory(toNodeRedisEndpoint(client) as ClusterEndpoint);
  for (const host of ['127.0.0.9', 'fd00::2', null])
    client.nodeByAddress.set(`${host}:7009`, { host, port: 7009 } as never);
  const startNodes = await nodes.startNodes();
  const clients = await Promise.all(startNodes.map((createClient) => createClient({} as Session)));
  const addresses = clients.map(({ options }) => `${options.host}:${options.port}`);
  expect(addresses).toEqual(['127.0.0.1:7000', '127.0.0.9:7009', 'fd00::2:7009']);
});
