// Clears a cache on the Redis server that has the locks. This also runs with Keyv 5, which the specs do not have.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import KeyvRedis, { createKeyv } from '@keyv/redis';
import { CACHE_MANAGER, CacheModule, type Cache } from '@nestjs/cache-manager';
import { startApp } from './start-app.js';

const url = process.env.REDIS_URL!;

/** Keyv 5 has `serialize` and `deserialize`, and Keyv 6 has `serialization`. */
function storeWithBase64() {
  const stringify = (entry: unknown) => btoa(JSON.stringify(entry));
  const parse = (text: string) => JSON.parse(atob(text));
  return Object.assign(createKeyv(url), {
    serialize: stringify,
    deserialize: parse,
    serialization: { stringify, parse },
  });
}

const STORES = {
  'without a namespace': () => new KeyvRedis(url),
  'with noNamespaceAffectsAll': () => createKeyv(url, { noNamespaceAffectsAll: true }),
  'with a serializer': storeWithBase64,
};

for (const [name, createStore] of Object.entries(STORES))
  test(`clear() removes the entries and keeps the locks ${name}`, async (t) => {
    const imports = [CacheModule.registerAsync({ useFactory: () => ({ stores: [createStore()] }) })];
    // Without a prefix, only its value shows whether a key is a lock.
    const { app, locks } = await startApp(t, { imports }, { keyPrefix: '' });
    const cache = app.get<Cache>(CACHE_MANAGER);
    const lock = await locks.acquire('order', { ttl: '10m' });
    await cache.set('price', 7, 600_000);
    assert.equal(await cache.get('price'), 7);

    await cache.clear();

    assert.equal(await cache.get('price'), undefined);
    assert.equal(await lock.release(), 'released');
  });
