import { beforeAll, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import { useAppClient } from '../../support/use-app-client.js';
import { eventually } from '../../support/eventually.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { startRedis } from '../../support/redis-server.js';
import { startShardingProxy } from '../../support/sharding-proxy.js';
import { rejection } from '../../support/watch.js';

const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'];

describe('behind a proxy that spreads keys over two servers', () => {
  let shards: [Redis, Redis];
  let processes: NestContext[];

  beforeAll(async () => {
    const servers = await Promise.all([startRedis(), startRedis()]);
    shards = servers.map(({ url }) => useAppClient(new Redis(url))) as [Redis, Redis];
    const connection = { host: '127.0.0.1', port: await startShardingProxy(shards), enableReadyCheck: false };
    processes = [
      await startContext({ lock: { connection, keyPrefix: 'lock:' } }),
      await startContext({ lock: { connection, keyPrefix: 'lock:' } }),
    ];
  });

  it('locks that are acquired at the same time have one holder each', async () => {
    const [one, two] = processes as [NestContext, NestContext];
    const held = await Promise.all(KEYS.map((key) => one.locks.acquire(key)));
    expect(await Promise.all(KEYS.map((key) => two.locks.tryAcquire(key)))).toEqual(KEYS.map(() => null));
    await Promise.all(held.map((lock) => lock.release()));
    expect((await Promise.all(shards.map((shard) => shard.keys('lock:?')))).flat()).toEqual([]);
  });

  it('a lock on keys of both servers works, and leaves nothing behind', async () => {
    const [one, two] = processes as [NestContext, NestContext];
    const lock = await one.locks.acquire(KEYS);
    expect(await Promise.all(KEYS.map((key) => two.locks.tryAcquire(key)))).toEqual(KEYS.map(() => null));
    expect(await lock.release()).toBe('released');
    // The proxy sends the reservation for all keys to the first key's server, where it soon expires.
    await eventually(async () => (await Promise.all(shards.map((shard) => shard.keys('lock:?')))).flat().length === 0);
  });

  it('a lock on keys with one hash tag works', async () => {
    const [one, two] = processes as [NestContext, NestContext];
    const lock = await one.locks.acquire(['{order:7}:stock', '{order:7}:card']);
    expect(await two.locks.tryAcquire('{order:7}:card')).toBeNull();
    expect(await lock.release()).toBe('released');
  });

  it('list() fails without affecting other calls, because the proxy closes a connection that sends SCAN', async () => {
    const { locks } = processes[0] as NestContext;
    const listing = rejection(locks.list()[Symbol.asyncIterator]().next());
    const others = KEYS.map((key) => locks.withLock(key, { wait: 0 }, () => key));
    expect((await listing).message).toBe('Could not list locks: the connection broke.');
    expect(await Promise.all(others)).toEqual(KEYS);
  });
});
