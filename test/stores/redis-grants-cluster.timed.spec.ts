import { describe, expect, it } from '@jest/globals';
import { Cluster, type ClusterOptions } from 'ioredis';
import type { RedisStore } from '../../lib/locks/stores/redis/redis-store.js';
import { startCluster } from '../chaos/harness/servers/redis-cluster.js';
import { startBareCluster } from '../support/bare-cluster.js';
import { clusterStoreOn } from '../support/cluster-store.js';
import { eventually } from '../support/eventually.js';
import { grant, LEAST_ACL, PASSWORD } from '../support/least-acl.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';
import { useAppClient } from '../support/use-app-client.js';
import { openSubscriber, type Received } from './open-subscriber.js';

const TTL = 60_000;

interface Process {
  readonly store: RedisStore;
  readonly received: Received;
}

describe('a lock of a Cluster that is released while a process waits', () => {
  let attempts = 0;

  const open = async (
    nodes: { host: string; port: number }[],
    redisOptions = {},
    options: ClusterOptions = {},
  ): Promise<Process> => {
    const client = useAppClient(
      new Cluster(nodes, { ...options, redisOptions: { disconnectTimeout: 100, ...redisOptions } }),
    );
    await eventually(() => client.status === 'ready', 20_000);
    const store = clusterStoreOn(client);
    return { store, received: await openSubscriber(store) };
  };
  const acquireOrQueue = ({ store }: Process, key: string) => {
    const offer = { value: 'next', tokens: 1, attempt: (attempts += 1) };
    return store.acquireOrQueue({ key, value: 'next', ttl: TTL, tokens: 1, nextPollInMs: undefined, offer });
  };
  const hold = ({ store }: Process, key: string) => store.acquire({ key, value: 'holder', ttl: TTL, tokens: 1 });
  const nextMessage = async ({ received }: Process): Promise<Received[number]> => {
    await eventually(() => received.length > 0);
    return received.shift() ?? '';
  };

  it('is granted to a process with the least permissions', async () => {
    const server = await startBareCluster();
    await grant(server, LEAST_ACL.cluster);
    const settings = { enableReadyCheck: false };
    const openOne = (): Promise<Process> =>
      open(
        [{ host: '127.0.0.1', port: server.port }],
        { username: 'locks', password: PASSWORD, ...settings },
        settings,
      );
    const [holder, waiter] = [await openOne(), await openOne()];
    await hold(holder, 'a');
    await acquireOrQueue(waiter, 'a');
    await holder.store.release('a', 'holder', 0);
    expect(await nextMessage(waiter)).toEqual({ granted: 'a' });
    expect(await server.command('GET', 'lock:a')).toBe('next');
  });

  it('is still granted after its slot has moved, and after a replica was promoted', async () => {
    const cluster = await startCluster();
    const [holder, waiter] = [await open(cluster.connection.cluster), await open(cluster.connection.cluster)];
    const master = () => cluster.ownerOf('lock:a');
    const isMasterNotifying = async (): Promise<boolean> =>
      ((await (await master()).command('PUBSUB', 'CHANNELS', '*inbox*')) as string[]).length > 0;
    const isGranted = async (): Promise<boolean> => {
      await eventually(async () => (await hold(holder, 'a')).status === 'acquired');
      expect(await acquireOrQueue(waiter, 'a')).toMatchObject({ status: 'taken' });
      // Retry as a waiting process does. A retry makes the store subscribe on the key's new master.
      await eventually(async () => {
        await acquireOrQueue(waiter, 'a');
        return isMasterNotifying();
      }, HANG_TIMEOUT_MS);
      await holder.store.release('a', 'holder', 0);
      const message = await nextMessage(waiter);
      expect(await acquireOrQueue(waiter, 'a')).toMatchObject({ status: 'acquired' });
      await waiter.store.release('a', 'next', 0);
      waiter.received.splice(0);
      return typeof message === 'object';
    };
    await eventually(isGranted, HANG_TIMEOUT_MS);
    const before = await master();
    const other = cluster.nodes.slice(0, 3).find((node) => node !== before) ?? before;
    await (await cluster.reshard(await cluster.slotOf('lock:a'), other)).finish();
    await eventually(isGranted, HANG_TIMEOUT_MS);
    const [replica] = await cluster.replicasOf(other);
    await cluster.failOver(replica ?? other);
    await eventually(isGranted, HANG_TIMEOUT_MS);
    expect(await master()).toBe(replica);
  });
});
