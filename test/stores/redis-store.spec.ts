import { expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import { RedisStore } from '../../lib/locks/stores/redis/redis-store.js';
import { clientsLike } from '../support/clients-like.js';
import { openRedisStore, type ClientSettings } from '../support/redis-store.js';
import { AGED_TTL, describeLockStore } from './lock-store.js';

const url = process.env.TEST_REDIS_URL ?? '';

/** `redis-least-acl.long.spec.ts` runs the suite with each major client version, on one server and on a Cluster. */
const SETTINGS: Record<string, ClientSettings> = {
  'an ordinary client': {},
  'a client with a keyPrefix, and with settings that must not reach the store': {
    keyPrefix: 'app:',
    enableAutoPipelining: true,
    stringNumbers: true,
    replyMapping: 'resp3',
  },
};

for (const [name, options] of Object.entries(SETTINGS)) {
  describeLockStore(`RedisStore on ${name}`, async () => {
    const { store, client, expire } = await openRedisStore(url, options);
    return { store, expire, age: async (key) => void (await client.pexpire(`lock:${key}`, AGED_TTL)) };
  });
}

it('many stores on one client add no listener to the client, and do not connect it', async () => {
  const client: Redis = new Redis(url, { lazyConnect: true });
  const state = () => ({
    status: client.status,
    limit: client.getMaxListeners(),
    listeners: client.eventNames().map((name) => [name, client.listenerCount(name)]),
  });
  const before = state();
  const stores = Array.from(
    { length: 15 },
    (_, index) => new RedisStore({ clients: clientsLike(client), keyPrefix: `listeners-${index}:` }),
  );
  for (const store of stores) {
    store.subscribe({ onWake: () => undefined, onOpen: () => undefined, onClosed: () => undefined });
    await store.acquire({ key: 'a', value: 'mine', ttl: 60_000, tokens: 1 });
    await store.release('a', 'mine', 0);
  }
  expect(state()).toEqual(before);
  await Promise.all(stores.map((store) => store.close()));
  expect(state()).toEqual(before);
});
