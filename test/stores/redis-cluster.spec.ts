import { beforeAll, beforeEach, expect, it } from '@jest/globals';
import { Cluster } from 'ioredis';
import type { RedisStore } from '../../lib/locks/stores/redis/redis-store.js';
import { startCluster, type TestCluster } from '../chaos/harness/servers/redis-cluster.js';
import { clusterStoreOn } from '../support/cluster-store.js';
import { eventually } from '../support/eventually.js';
import { startRedis } from '../support/redis-server.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';
import { uniqueKey } from '../support/unique-key.js';
import { useAppClient } from '../support/use-app-client.js';

const COUNT = 200;

let cluster: TestCluster;
let client: Cluster;
let store: RedisStore;

const acquire = (key: string) => store.acquire({ key, value: 'a', ttl: 600_000, tokens: 1 });
const release = (key: string) => store.release(key, 'a', 0);
const manyKeys = (count = COUNT): string[] => Array.from({ length: count }, () => uniqueKey());

beforeAll(async () => {
  cluster = await startCluster({ replicas: 0 });
});
beforeEach(async () => {
  client = useAppClient(new Cluster(cluster.connection.cluster));
  store = clusterStoreOn(client);
  await eventually(() => client.status === 'ready', HANG_TIMEOUT_MS);
});

/** A Cluster uses the same store as a single server, so this spec only tests what differs. */
it('the commands of one turn of the event loop reach each node of a Cluster in a few writes', async () => {
  /** How often the nodes have read from a connection. */
  const reads = async (): Promise<number> => {
    const answers = await Promise.all(cluster.nodes.map((node) => node.command('INFO', 'stats')));
    const counts = answers.map((answer) => Number(/^total_reads_processed:(\d+)/mu.exec(String(answer))?.[1]));
    return counts.reduce((sum, count) => sum + count, 0);
  };
  const [first, second] = [manyKeys(), manyKeys()];
  // Connects to each node, and loads the scripts there.
  await eventually(() => Promise.all(first.map(acquire)), HANG_TIMEOUT_MS);
  await Promise.all(first.map(release));
  const before = await reads();
  const outcomes = await Promise.all(second.map(acquire));
  expect((await reads()) - before).toBeLessThan(COUNT / 4);
  expect(outcomes.map(({ status }) => status)).toEqual(second.map(() => 'acquired'));
});

it('the Cluster is found if the first node in the options has left it', async () => {
  const former = await startRedis({ args: ['--cluster-enabled', 'yes'] });
  const found = clusterStoreOn({ cluster: [{ host: '127.0.0.1', port: former.port }, ...cluster.connection.cluster] });
  const request = { key: uniqueKey(), value: 'a', ttl: 600_000, tokens: 1 };
  await eventually(() => found.acquire(request).then(({ status }) => status === 'acquired'));
});

it('a Cluster client that the app has closed leaves no lock behind, even on masters that it had not used', async () => {
  const keys = manyKeys(20);
  await acquire(keys[0] as string);
  client.disconnect();
  await eventually(() => client.nodes().length === 0, HANG_TIMEOUT_MS);
  await Promise.all(keys.map(acquire));
  expect(await Promise.all(keys.map(release))).toEqual(keys.map(() => 'released'));
});
