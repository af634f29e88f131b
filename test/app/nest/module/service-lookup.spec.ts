import { describe, expect, it } from '@jest/globals';
import { setImmediate } from 'node:timers/promises';
import { Controller, Get, Injectable, Module, Scope, type Provider } from '@nestjs/common';
import {
  LockClosedError,
  RedisLockModule,
  RedisLockService,
  WithLock,
  type RedisLockModuleOptions,
} from 'nestjs-redis-lock';
import { LazyModuleLoader } from '@nestjs/core';
import { Test } from '@nestjs/testing';
import { Checkpoint } from '../../../support/checkpoint.js';
import { deferred } from '../../../support/deferred.js';
import { startHttpApp } from '../../../support/http-app.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';
import { rejection } from '../../../support/watch.js';

const work = new Checkpoint();

@Controller()
class WorkController {
  constructor(private readonly locks: RedisLockService) {}

  @Get()
  @WithLock('it')
  async work(): Promise<string> {
    await work.pass();
    return String(this.locks.current()?.isHeld);
  }
}

it('two apps in one process keep their locks apart', async () => {
  const [first, second] = [
    await startHttpApp({ controllers: [WorkController] }),
    await startHttpApp({ controllers: [WorkController] }),
  ];
  const responses = [fetch(first.url), fetch(second.url)];
  await work.arrived(2);
  work.open();
  for (const response of responses) expect(await (await response).text()).toBe('true');
  // A call of one app within a lock of the other takes its own lock.
  await first.locks.withLock('it', async () => {
    expect(second.locks.current()).toBeUndefined();
    expect(await second.app.get(WorkController).work()).toBe('true');
  });
  await first.close();
  await expect(first.app.get(WorkController).work()).rejects.toThrow(LockClosedError);
  expect(await second.app.get(WorkController).work()).toBe('true');
  await second.close();
});

class Base {
  locks: RedisLockService | undefined;

  @WithLock('inherited')
  async inherited(): Promise<string | undefined> {
    return this.locks?.current()?.key;
  }
}

class Reports extends Base {
  @WithLock('own')
  async own(): Promise<string | undefined> {
    return this.locks?.current()?.key;
  }
}

async function locksOf(reports: Reports, locks: RedisLockService): Promise<unknown> {
  reports.locks = locks;
  return [await reports.own(), await reports.inherited()];
}

const BOTH = ['own', 'inherited'];

describe('an instance that Nest did not create', () => {
  const start = (...providers: Provider[]): Promise<NestContext> =>
    startContext({ lock: { connection: 'memory:' }, providers });
  const useFactory = (): Reports => new Reports();

  it.each<[string, () => Provider]>([
    ['useFactory', () => ({ provide: Reports, useFactory: async () => useFactory() })],
    [
      'a useValue that cannot be extended',
      () => ({ provide: Reports, useValue: Object.seal(Object.assign(useFactory(), { locks: undefined })) }),
    ],
  ])('from %s is locked, also in a lazy-loaded module, and in a module that is only compiled', async (_, provider) => {
    const { app, locks } = await start(provider());
    expect(await locksOf(app.get(Reports), locks)).toEqual(BOTH);
    @Module({ providers: [provider()] })
    class LazyModule {}
    const lazy = await app.get(LazyModuleLoader).load(() => LazyModule);
    expect(await locksOf(lazy.get(Reports), locks)).toEqual(BOTH);
    await app.close();
    const imports = [RedisLockModule.forRoot({ connection: 'memory:' })];
    const module = await Test.createTestingModule({ imports, providers: [provider()] }).compile();
    expect(await locksOf(module.get(Reports), module.get(RedisLockService))).toEqual(BOTH);
    await module.close();
  });

  it('from a request-scoped factory, or without a module, is locked', async () => {
    const { app, locks } = await start({ provide: Reports, scope: Scope.REQUEST, useFactory });
    expect(await locksOf(await app.resolve(Reports), locks)).toEqual(BOTH);
    expect(await locksOf(new Reports(), locks)).toEqual(BOTH);
  });

  it('is locked when it is called before the app is initialised', async () => {
    @Injectable()
    class Early {
      readonly outcome: Promise<unknown>;

      constructor(locks: RedisLockService, reports: Reports) {
        this.outcome = locksOf(reports, locks);
      }
    }
    const { app } = await start(Early, { provide: Reports, useFactory });
    expect(await app.get(Early).outcome).toEqual(BOTH);
  });

  it('uses the locks of the app that provides it, even after that has closed', async () => {
    const [first, second] = [
      await start({ provide: Reports, useFactory }),
      await start({ provide: Reports, useFactory }),
    ];
    for (const { app, locks } of [first, second]) expect(await locksOf(app.get(Reports), locks)).toEqual(BOTH);
    await first.app.close();
    await expect(first.app.get(Reports).own()).rejects.toThrow(LockClosedError);
  });

  it('is refused if two apps provide it, or none does, until one app closes', async () => {
    const [shared, strange] = [new Reports(), new Reports()];
    const [first, second] = [
      await start({ provide: Reports, useValue: shared }),
      await start({ provide: Reports, useValue: shared }),
    ];
    for (const reports of [shared, strange])
      expect((await rejection(reports.own())).message).toMatch(
        /^2 apps in this process.*Reports\.own.*Let Nest create the instance/u,
      );
    await first.app.close();
    for (const reports of [shared, strange]) expect(await locksOf(reports, second.locks)).toEqual(BOTH);
  });

  class Elsewhere {
    @WithLock('stock', { name: 'stock' })
    async take(): Promise<void> {}
  }

  it('gets an error that names method and remedy if its lock service is missing', async () => {
    const remedy = /Elsewhere\.take has no lock service\. Import RedisLockModule\.forRoot\(\{ name: 'stock' \}\)/u;
    expect(String(await rejection(start({ provide: 'it', useValue: new Elsewhere() })))).toMatch(remedy);
    expect(String(await rejection(new Elsewhere().take()))).toMatch(remedy);
    await start();
    expect(String(await rejection(new Elsewhere().take()))).toMatch(remedy);
  });

  it('gets an error that names the remedy if it is called before its lock service is ready', async () => {
    const [asked, given] = [deferred(), deferred<RedisLockModuleOptions>()];
    const options = (): Promise<RedisLockModuleOptions> => {
      asked.resolve();
      return given.promise;
    };
    const imports = [RedisLockModule.forRootAsync({ useFactory: options })];
    const compiled = Test.createTestingModule({ imports }).compile();
    await asked.promise;
    await setImmediate();
    const error: unknown = await rejection(new Reports().own());
    given.resolve({ connection: 'memory:' });
    await (await compiled).close();
    expect(String(error)).toMatch(/Reports\.own has no lock service\. .*do not call the method in a constructor/u);
  });

  it('is ignored if it has no locked method', async () => {
    const values = [null, undefined, 'text', Object.create(null), () => undefined, Symbol('it')];
    const providers = values.map((useValue, index) => ({ provide: `value ${index}`, useValue: useValue as unknown }));
    expect((await start(...providers)).locks).toBeInstanceOf(RedisLockService);
  });
});
