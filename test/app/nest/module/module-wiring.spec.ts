import { beforeEach, describe, expect, it } from '@jest/globals';
import { Injectable, Module } from '@nestjs/common';
import type { DynamicModule, ModuleMetadata } from '@nestjs/common';
import { LazyModuleLoader } from '@nestjs/core';
import { Test, type TestingModule } from '@nestjs/testing';
import {
  getRedisLockToken,
  InjectRedisLock,
  LockClosedError,
  RedisLockModule,
  RedisLockOptionsError,
  RedisLockService,
  WithLock,
  type RedisLockModuleAsyncOptions,
  type RedisLockModuleOptions,
  type RedisLockOptionsFactory,
} from 'nestjs-redis-lock';
import { startModule } from '../../../support/start-module.js';
import { rejection } from '../../../support/watch.js';

const connection = 'memory:';

/** The tests recognize these options by their unusual default `ttl`. */
@Injectable()
class Settings implements RedisLockOptionsFactory {
  static made = 0;

  constructor() {
    Settings.made += 1;
  }

  createRedisLockOptions(): RedisLockModuleOptions {
    return { connection, defaults: { ttl: 500_000 } };
  }
}

@Module({ providers: [Settings], exports: [Settings] })
class SettingsModule {}

@Injectable()
class JobService {
  constructor(@InjectRedisLock() readonly locks: RedisLockService) {}

  @WithLock('nightly')
  async nightly(): Promise<number> {
    return (this.locks.current()?.expiresAt ?? 0) - Date.now();
  }
}

const valid = (extras = {}): DynamicModule => RedisLockModule.forRoot({ connection, ...extras });

describe('RedisLockModule', () => {
  it('does not list the keys of a provider, which may have millions', async () => {
    let listings = 0;
    const ownKeys = (target: object): (string | symbol)[] => {
      listings += 1;
      return Reflect.ownKeys(target);
    };
    const large = new Proxy({}, { ownKeys });
    const providers = [
      { provide: 'value', useValue: large },
      { provide: 'factory', useFactory: () => large },
      { provide: 'heir', useValue: Object.create(large) },
    ];

    const module = await startModule({ imports: [RedisLockModule.forRoot({ connection })], providers });
    await module.init();

    expect(listings).toBe(0);
  });

  it.each<[string, RedisLockModuleAsyncOptions]>([
    [
      'useFactory',
      {
        imports: [SettingsModule],
        inject: [Settings],
        useFactory: async (settings: Settings) => settings.createRedisLockOptions(),
      },
    ],
    ['useClass', { useClass: Settings }],
    ['useExisting', { imports: [SettingsModule], useExisting: Settings }],
  ])('takes its options from %s', async (_, form) => {
    Settings.made = 0;
    const module = await startModule({ imports: [RedisLockModule.forRootAsync(form)], providers: [JobService] });
    expect(await module.get(JobService).nightly()).toBeGreaterThan(400_000);
    expect(Settings.made).toBe(1);
  });

  it('needs no options', async () => {
    const module = await Test.createTestingModule({ imports: [RedisLockModule.forRoot()] }).compile();
    expect(module.get(RedisLockService)).toBeInstanceOf(RedisLockService);
    await module.close();
  });

  it('is global, or can be imported in several places with isGlobal: false', async () => {
    const feature = (imports: DynamicModule[] = []): DynamicModule => ({
      module: class FeatureModule {},
      imports,
      providers: [JobService],
    });
    await startModule({ imports: [valid(), feature()] });
    const shared = valid({ isGlobal: false });
    await startModule({ imports: [feature([shared]), feature([shared])] });
    await expect(startModule({ imports: [shared, feature()] })).rejects.toThrow(/JobService/);
  });

  @Injectable()
  class Unserved {
    @WithLock('it')
    async work(): Promise<void> {}
  }

  @Injectable()
  class UnservedByName {
    @WithLock('it', { name: 'payments' })
    async work(): Promise<void> {}
  }

  it.each<[string, ModuleMetadata, RegExp]>([
    ['is missing', { providers: [Unserved] }, /Unserved\.work/],
    ['has another name', { imports: [valid({ name: 'orders' })], providers: [UnservedByName] }, /UnservedByName\.work/],
  ])('the app does not start, and the error names class and method, if the module %s', async (_, metadata, text) => {
    await expect(Test.createTestingModule(metadata).compile()).rejects.toThrow(text);
  });

  it('provides several services by their names, with separate locks', async () => {
    @Injectable()
    class Shop {
      constructor(
        readonly byDefault: RedisLockService,
        @InjectRedisLock('orders') readonly orders: RedisLockService,
      ) {}

      @WithLock('it', { name: 'orders' })
      async order(): Promise<(string | undefined)[]> {
        return [this.byDefault, this.orders].map((locks) => locks.current()?.key);
      }
    }
    const orders = RedisLockModule.forRootAsync({
      name: 'orders',
      useFactory: () => ({ connection, keyPrefix: 'orders:' }),
    });
    const module = await startModule({ imports: [valid(), orders], providers: [Shop] });
    const shop = module.get(Shop);
    expect(module.get(getRedisLockToken())).toBe(shop.byDefault);
    expect(module.get(getRedisLockToken('orders'))).toBe(shop.orders);
    expect(await shop.byDefault.withLock('it', () => shop.order())).toEqual(['it', 'it']);
  });

  it.each([
    ['without a name', [valid(), { module: class Inner {}, imports: [valid({ isGlobal: false })] }], 'the default'],
    [
      'with the same name',
      [valid({ name: 'orders' }), RedisLockModule.forRootAsync({ name: 'orders', useFactory: () => ({ connection }) })],
      '"orders"',
    ],
  ])('is refused if the app has two %s', async (_, imports, name) => {
    const error = await rejection(Test.createTestingModule({ imports }).compile());
    expect(error).toBeInstanceOf(RedisLockOptionsError);
    expect(error.message).toContain(`Option "name" is ${name}`);
  });

  it('is refused if its name comes from the factory', async () => {
    const imports = [RedisLockModule.forRootAsync({ useFactory: () => ({ connection, name: 'orders' }) })];
    const error = await rejection(Test.createTestingModule({ imports }).compile());
    expect(error.message).toMatch(/"name" is "orders".*pass it to forRootAsync\(\) itself/u);
  });
});

describe('a lazy-loaded lock module', () => {
  let app: TestingModule;

  beforeEach(async () => {
    app = await startModule({});
  });

  it('lets holders finish when the app closes, and then refuses callers', async () => {
    @Module({ imports: [valid()], providers: [JobService] })
    class LazyModule {}
    const jobs = (await app.get(LazyModuleLoader).load(() => LazyModule)).get(JobService);
    const lock = await jobs.locks.acquire('held');
    const closed = app.close();
    expect(await lock.release()).toBe('released');
    await closed;
    await expect(jobs.nightly()).rejects.toThrow(LockClosedError);
  });

  it('is refused if the app already has one with this name', async () => {
    const loader = app.get(LazyModuleLoader);
    await loader.load(() => valid());
    expect(String(await rejection(loader.load(() => valid())))).toMatch(/two lock modules have this name/u);
  });
});
