import { beforeAll, beforeEach, describe, expect, it, jest } from '@jest/globals';
import KeyvRedis, { createKeyv } from '@keyv/redis';
import { CACHE_MANAGER, CacheModule, type Cache, type CacheModuleOptions } from '@nestjs/cache-manager';
import { Global, Inject, Module, type OnModuleInit } from '@nestjs/common';
import { createCache } from 'cache-manager';
import { Redis } from 'ioredis';
import { Keyv } from 'keyv';
import { RedisLockModule, RedisLockOptionsError, type RedisLockModuleOptions } from 'nestjs-redis-lock';
import { keysOf, markerOf } from '../../../../lib/locks/stores/redis/redis-keys.js';
import { RESERVED } from '../../../../lib/locks/stores/scripts/lock-format.js';
import { startBareCluster } from '../../../support/bare-cluster.js';
import { cleanUp } from '../../../support/clean-up.js';
import { startContext, type NestContextOptions } from '../../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../../support/redis-server.js';

let redis: RedisServer;

beforeAll(async () => {
  redis = await startRedis();
});
beforeEach(() => redis.command('FLUSHALL'));

const plain = (): CacheModuleOptions => ({ stores: [new KeyvRedis(redis.url)] });
const flushing = (): CacheModuleOptions => ({ stores: [createKeyv(redis.url, { noNamespaceAffectsAll: true })] });
const keysOn = async (server = redis) => ((await server.command('KEYS', '*')) as string[]).sort();

const base64 = (): CacheModuleOptions => {
  const keyv = createKeyv(redis.url);
  keyv.serialization = { stringify: (entry) => btoa(JSON.stringify(entry)), parse: (text) => JSON.parse(atob(text)) };
  return { stores: [keyv] };
};

async function start(cache: CacheModuleOptions, { lock, imports = [] }: NestContextOptions = {}) {
  const context = await startContext({
    lock: { connection: redis.url, keyPrefix: 'lock:', ...lock },
    imports: [CacheModule.registerAsync({ useFactory: () => cache }), ...imports],
  });
  return { ...context, cache: context.app.get<Cache>(CACHE_MANAGER) };
}

/** Adds entries, some of which look like lock keys, and expects `clear()` to remove exactly those. */
async function expectOnlyEntriesCleared(cache: Cache, server = redis): Promise<void> {
  const before = await keysOn(server);
  for (const key of ['price', 'lock:settings', 'a\u001fjob']) await cache.set(key, 7, 60_000);
  expect(await keysOn(server)).toHaveLength(before.length + 3);

  await cache.clear();

  expect(await keysOn(server)).toEqual(before);
}

describe('clear() removes the entries and keeps the locks', () => {
  it.each<[string, () => [CacheModuleOptions, RedisLockModuleOptions?]]>([
    ['without a namespace', () => [plain()]],
    ['behind a store in memory', () => [{ stores: [new Keyv(), createKeyv(redis.url)] }]],
    ['with noNamespaceAffectsAll', () => [flushing()]],
    ['with locks inside the namespace', () => [{ ...plain(), namespace: 'shop' }, { keyPrefix: 'shop::' }]],
    ['with an empty keyPrefix', () => [plain(), { keyPrefix: '' }]],
    ['with an empty keyPrefix and a serializer', () => [base64(), { keyPrefix: '' }]],
    ['with a client prefix', () => [plain(), { connection: { host: redis.host, port: redis.port, keyPrefix: 'a:' } }]],
    [
      'with a client that the locks share',
      () => {
        const store = new KeyvRedis(redis.url);
        return [{ stores: [store] }, { connection: store.client }];
      },
    ],
  ])('%s', async (_, setup) => {
    const [options, lock = {}] = setup();
    const { cache, locks } = await start(options, { lock });
    const held = [
      await locks.acquire('order', { metadata: 'x'.repeat(200) }),
      await locks.acquire('seats', { permits: 2 }),
      await locks.acquire('seats', { permits: 2 }),
    ];

    await expectOnlyEntriesCleared(cache);

    for (const each of held) expect(await each.release()).toBe('released');
  });

  it('of all lock modules, when it flushes', async () => {
    const stock = RedisLockModule.forRoot({ name: 'stock', connection: redis.url, keyPrefix: 'stock:' });
    const { cache, locks } = await start(flushing(), { imports: [stock] });
    await redis.command('SET', 'stock:7', 'host:1:abc#1');

    await locks.withLock('order', () => expectOnlyEntriesCleared(cache));
  });

  it('on one server of a quorum', async () => {
    const connection = [(await startRedis()).url, redis.url, (await startRedis()).url];
    const { cache } = await start(plain(), { lock: { connection } });
    await redis.command('SET', 'lock:order', 'host:1:abc#1');

    await cache.clear();

    expect(await keysOn()).toContain('lock:order');
  });

  it.each([false, true])('on a Cluster, with noNamespaceAffectsAll: %s', async (noNamespaceAffectsAll) => {
    const node = await startBareCluster();
    const stores = [new KeyvRedis({ rootNodes: [{ url: node.url }] }, { noNamespaceAffectsAll })];
    const connection = { cluster: [{ host: node.host, port: node.port }] };
    const { app, cache, locks } = await start({ stores }, { lock: { connection } });
    const held = await locks.acquire('order');

    await expectOnlyEntriesCleared(cache, node);

    expect(await held.release()).toBe('released');
    await app.close();
  });

  it.each<[string, (keyv: Keyv) => Pick<Cache, 'clear'> | Keyv]>([
    ['a Keyv', (keyv) => keyv],
    ['a cache of cache-manager', (keyv) => createCache({ stores: [keyv] })],
  ])('through %s that the app provides itself', async (_, wrap) => {
    const keyv = createKeyv(redis.url);
    const cache = wrap(keyv);
    const providers = [{ provide: 'CACHE', useValue: cache }];
    const { locks } = await startContext({ lock: { connection: redis.url }, providers });
    const held = await locks.acquire('order');

    await cache.clear();
    await keyv.disconnect();

    expect(await held.release()).toBe('released');
  });

  it('that another program holds', async () => {
    const { app } = await startContext({
      lock: { connection: redis.url, keyPrefix: 'lock:' },
      imports: [CacheModule.register(plain())],
    });
    await redis.command('SET', 'lock:order', 'f81d4fae', 'NX', 'PX', 60_000);

    await expectOnlyEntriesCleared(app.get(CACHE_MANAGER));
  });

  it("in the app's first onModuleInit()", async () => {
    @Global()
    @Module({ imports: [CacheModule.registerAsync({ useFactory: async () => plain() })] })
    class ClearingModule implements OnModuleInit {
      constructor(@Inject(CACHE_MANAGER) private readonly cache: Cache) {}

      async onModuleInit(): Promise<void> {
        await this.cache.clear();
      }
    }
    await redis.command('MSET', 'lock:order', 'host:1:abc#1', 'price', '{"value":7}');

    await startContext({ lock: { connection: redis.url, keyPrefix: 'lock:' }, imports: [ClearingModule] });

    expect(await keysOn()).toEqual(['lock:order']);
  });
});

describe('a flush', () => {
  it.each([
    { clientPrefix: '', prefix: 'lock:' },
    { clientPrefix: '', prefix: '' },
    { clientPrefix: '{shop}:', prefix: '{lock}:' },
  ])('keeps each kind of key under %j', async (space) => {
    const connection = { host: redis.host, port: redis.port, keyPrefix: space.clientPrefix };
    const { cache } = await start(flushing(), { lock: { connection, keyPrefix: space.prefix } });
    const keys = keysOf(space, 'a{b', ['key', 'fence', 'queue', 'offers', 'job', 'removed', 'trial'], markerOf(space));
    for (const key of keys) await redis.command('SET', key, key === keys[0] ? `${RESERVED}inbox` : '{}');

    await expectOnlyEntriesCleared(cache);
  });

  it('deletes other data of any type and amount', async () => {
    const { cache } = await start(flushing());
    await redis.command('SET', 'lock:order', 'host:1:abc#1');
    await redis.command('HSET', 'lock:hash', 'field', 1);
    await redis.command('MSET', 'lock:text', 'no expiry', ...Array.from({ length: 5_000 }, (_, index) => index));

    await cache.clear();

    expect(await keysOn()).toEqual(['lock:order']);
  });
});

describe('a store that cannot be wrapped', () => {
  const changed = (url: string): CacheModuleOptions => ({
    stores: [Object.assign(new KeyvRedis(url), { getMasterNodes: undefined })],
  });

  it('stops the start if it would delete the locks', async () => {
    await expect(start(changed(redis.url))).rejects.toBeInstanceOf(RedisLockOptionsError);
  });

  it('is accepted in another database or namespace', async () => {
    await expect(start(changed(`${redis.url}/1`))).resolves.toBeDefined();
    await expect(start({ ...changed(redis.url), namespace: 'cache' })).resolves.toBeDefined();
  });
});

/** The members by which @keyv/valkey 6 clears. A test can list the keys like 6.1, or like 6.3. */
class ValkeyStore {
  readonly #client: Redis;

  constructor(
    url: string,
    readonly namespace?: string,
    private readonly hasSets = false,
  ) {
    this.#client = new Redis(url);
    cleanUp(() => this.#client.disconnect());
  }

  get client(): Redis {
    return this.#client;
  }

  get useSets(): boolean {
    return this.hasSets;
  }

  getNodes(): Redis[] {
    return [this.#client];
  }

  async clear(list: (node: Redis) => Promise<string[]>): Promise<void> {
    for (const node of this.getNodes()) await this.#client.unlink(await list(node));
  }
}

describe('a store of @keyv/valkey', () => {
  const startWith = (useValue: ValkeyStore) =>
    startContext({ lock: { connection: redis.url }, providers: [{ provide: 'CACHE', useValue }] });
  const startFrozen = (store: ValkeyStore) => startWith(Object.preventExtensions(store));

  it.each<[string, (node: Redis) => Promise<string[]>]>([
    ['KEYS', (node) => node.keys('*')],
    ['SCAN', async (node) => (await node.scan('0', 'MATCH', '*', 'COUNT', 1_000))[1]],
  ])('keeps the locks when it clears by %s', async (_, list) => {
    const store = new ValkeyStore(redis.url);
    const held = await (await startWith(store)).locks.acquire('order');
    const before = await keysOn();
    await redis.command('SET', 'price', '{"value":7}');

    await store.clear(list);

    expect([await keysOn(), await held.release()]).toEqual([before, 'released']);
  });

  it('only stops the start if it cannot be wrapped, and would delete the locks', async () => {
    await expect(startFrozen(new ValkeyStore(redis.url))).rejects.toBeInstanceOf(RedisLockOptionsError);

    await startFrozen(new ValkeyStore(`${redis.url}/1`));
    await startFrozen(new ValkeyStore(redis.url, 'cache'));
    await startFrozen(new ValkeyStore(redis.url, undefined, true));
  });
});

it('a mock cache does not stop the app, and keeps its spies', async () => {
  const fail = (): never => {
    throw new Error('not mocked');
  };
  const store = new KeyvRedis(redis.url);
  jest.spyOn(store, 'getMasterNodes').mockResolvedValue([]);
  const throwing = Object.defineProperty(new Keyv(), 'store', { get: fail });
  const providers = [throwing, store].map((useValue, index) => ({ provide: `CACHE_${index}`, useValue }));

  await startContext({ providers });
  await store.clear();

  expect(store.getMasterNodes).toHaveBeenCalledTimes(1);
});
