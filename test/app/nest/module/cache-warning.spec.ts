import { beforeAll, describe, expect, it } from '@jest/globals';
import KeyvRedis, { createKeyv, type RedisClientType } from '@keyv/redis';
import { CACHE_MANAGER, CacheModule, type Cache, type CacheModuleOptions } from '@nestjs/cache-manager';
import { Test } from '@nestjs/testing';
import { Keyv } from 'keyv';
import { RedisLockModule, type RedisLockModuleOptions } from 'nestjs-redis-lock';
import { useLocksInMemory } from 'nestjs-redis-lock/testing';
import { startContext } from '../../../support/nest-context.js';
import { RecordingLogger } from '../../../support/recording-logger.js';
import { startRedis } from '../../../support/redis-server.js';
import { uniqueKey } from '../../../support/unique-key.js';

type Setup = () => [cache: CacheModuleOptions, lock?: RedisLockModuleOptions];

let url: string;
let otherUrl: string;

beforeAll(async () => {
  ({ url } = await startRedis());
  ({ url: otherUrl } = await startRedis());
});

const cacheWarnings = (log: RecordingLogger): number => log.at('warn').filter((line) => /cache/u.test(line)).length;
const plain = (address = url): CacheModuleOptions => ({ stores: [new KeyvRedis(address)] });

async function clearUnderLock(setup: Setup) {
  const [cache, lock] = setup();
  const { app, locks, log } = await startContext({
    lock: { connection: url, ...lock },
    imports: [CacheModule.registerAsync({ useFactory: () => cache })],
  });
  const warnings = cacheWarnings(log);

  const held = await locks.acquire(uniqueKey('order'));
  await app.get<Cache>(CACHE_MANAGER).clear();
  return { warnings, survives: (await held.release()) === 'released' };
}

describe('the start warns about', () => {
  it.each<[string, Setup]>([
    ['a store without a namespace', () => [plain()]],
    ['createKeyv() behind a store in memory', () => [{ stores: [new Keyv(), createKeyv(url)] }]],
    ['a namespace that Nest overwrites', () => [{ stores: [new KeyvRedis(url, { namespace: 'cache' })] }]],
    ['another spelling of the address', () => [plain(`${url.replace('127.0.0.1', 'localhost')}/0`)]],
    ['a common database 2', () => [plain(`${url}/2`), { connection: `${url}/2` }]],
    ['locks within the namespace', () => [{ ...plain(), namespace: 'shop' }, { keyPrefix: 'shop::lock:' }]],
    [
      'a store that flushes',
      () => [{ stores: [createKeyv(url, { noNamespaceAffectsAll: true })] }, { keyPrefix: 'lock::' }],
    ],
    [
      'a store that shares its client',
      () => {
        const store = new KeyvRedis(url);
        return [{ stores: [store] }, { connection: store.client as RedisClientType }];
      },
    ],
  ])('%s, and clear() does delete a lock', async (_, setup) => {
    expect(await clearUnderLock(setup)).toEqual({ warnings: 1, survives: false });
  });

  it('a Keyv that the app provides itself', async () => {
    const { log } = await startContext({
      lock: { connection: url },
      providers: [{ provide: 'KEYV', useFactory: () => createKeyv(url) }],
    });

    expect(cacheWarnings(log)).toBe(1);
  });

  it('a cache on one server of a quorum', async () => {
    const connection = [otherUrl, url, (await startRedis()).url];
    const { log } = await startContext({ lock: { connection }, imports: [CacheModule.register(plain())] });

    expect(cacheWarnings(log)).toBe(1);
  });
});

describe('the start does not warn about', () => {
  it.each<[string, Setup]>([
    ['a cache in memory', () => [{}]],
    ['another server', () => [plain(otherUrl)]],
    ['another database of the cache', () => [plain(`${url}/1`)]],
    ['another database of the locks', () => [plain(), { connection: `${url}/1` }]],
    ['locks in memory', () => [plain(), { connection: 'memory:' }]],
    ['a namespace of the module', () => [{ ...plain(), namespace: 'cache' }]],
    ['a namespace of createKeyv()', () => [{ stores: [createKeyv(url, { namespace: 'cache' })] }]],
    ['the default namespace of Keyv', () => [{ stores: [new Keyv(new KeyvRedis(url))] }]],
    ['a prefix with "::"', () => [plain(), { keyPrefix: 'lock::' }]],
    [
      'a client prefix with "::"',
      () => [plain(), { connection: { host: '127.0.0.1', port: Number(new URL(url).port), keyPrefix: 'shop::' } }],
    ],
    ['the separator ":"', () => [{ stores: [createKeyv(url, { keyPrefixSeparator: ':' })] }]],
  ])('%s, and a lock survives clear()', async (_, setup) => {
    expect(await clearUnderLock(setup)).toEqual({ warnings: 0, survives: true });
  });

  it('a mock that throws', async () => {
    const mock = {
      get stores(): never {
        throw new Error('not mocked');
      },
    };
    const { log } = await startContext({ providers: [{ provide: CACHE_MANAGER, useValue: mock }] });

    expect(log.at('warn', 'error')).toEqual([]);
  });

  it('an app whose test keeps the locks in memory', async () => {
    const log = new RecordingLogger();
    const builder = Test.createTestingModule({
      imports: [RedisLockModule.forRoot({ connection: url }), CacheModule.register(plain())],
    });
    useLocksInMemory(builder.setLogger(log));

    await (await (await builder.compile()).init()).close();

    expect(cacheWarnings(log)).toBe(0);
  });
});
