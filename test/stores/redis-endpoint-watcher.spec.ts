import { expect, it } from '@jest/globals';
import { clientsLike } from '../support/clients-like.js';
import { eventually } from '../support/eventually.js';
import { startFaultProxy } from '../support/fault-proxy.js';
import { startRedis } from '../support/redis-server.js';
import { makeRedisStore } from '../support/redis-store.js';

const TTL = 600_000;

it('a store follows its host name to another server, although the old one stays up', async () => {
  const [old, next] = await Promise.all([startRedis(), startRedis()]);
  let behind = old;
  const proxy = await startFaultProxy(() => behind.port);
  const store = makeRedisStore({ clients: clientsLike(proxy.url), recheckAfter: 100 });
  await eventually(() => store.acquire({ key: 'a', value: 'mine', ttl: TTL, tokens: 1 }));

  behind = next;

  await eventually(async () => (await store.renew('a', 'mine', TTL)) === 'expired');
  expect(await old.command('EXISTS', 'lock:a')).toBe(1);
});
