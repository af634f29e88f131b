import { beforeAll, expect, it } from '@jest/globals';
import { openRedisStore, type TestRedisStore } from '../support/redis-store.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { openSubscriber } from './open-subscriber.js';

const TTL = 60_000;

let server: RedisServer;
let holder: TestRedisStore;
let waiter: TestRedisStore;
/** A separate store for the OOM errors, because a store reconnects after one, and reports commands as 'resent'. */
let newcomer: TestRedisStore;

beforeAll(async () => {
  server = await startRedis();
  [holder, waiter] = [await openRedisStore(server.url), await openRedisStore(server.url)];
  newcomer = await openRedisStore(server.url);
  await openSubscriber(waiter.store);
});

it('while the memory of the server is full, a holder with permits keeps its lock, however often it renews', async () => {
  const lock = { key: 'a', value: '.5.host:1:a#1', ttl: TTL, tokens: 1 };
  await holder.store.acquire(lock);
  await server.command('CONFIG', 'SET', 'maxmemory', 1);
  const replies = await Promise.all(
    Array.from({ length: 50 }, () => holder.store.renewQuantum({ ...lock, lookaheadMs: 0 })),
  );
  expect(new Set(replies.map(({ status }) => status))).toEqual(new Set(['kept']));
  await server.command('CONFIG', 'SET', 'maxmemory', 0);
  await server.command('FLUSHALL');
});

/** The simulation checks that holders can renew, extend and release their locks while the memory is full. */
it.each(['host:2:c#1', '.5.host:2:c#1'])(
  'while the memory of the server is full, a process can wait with the value %j, and gets the next free lock',
  async (value) => {
    const acquire = ({ store }: TestRedisStore, key: string) =>
      store.acquire({ key, value: 'host:1:a#1', ttl: TTL, tokens: 1 });
    const acquireOrQueue = () =>
      waiter.store.acquireOrQueue({ key: 'a', value, ttl: TTL, tokens: 1, nextPollInMs: undefined });
    expect(await acquire(holder, 'a')).toMatchObject({ status: 'acquired' });
    expect(await acquireOrQueue()).toMatchObject({ status: 'taken' });
    await server.command('CONFIG', 'SET', 'maxmemory', 1);
    await expect(acquire(newcomer, 'b')).rejects.toThrow('OOM');
    expect(await acquireOrQueue()).toMatchObject({ status: 'taken' });
    expect(await holder.store.release('a', 'host:1:a#1', 0)).toBe('released');
    expect(await acquireOrQueue()).toMatchObject({ status: 'acquired' });
    await server.command('CONFIG', 'SET', 'maxmemory', 0);
    await server.command('FLUSHALL');
  },
);
