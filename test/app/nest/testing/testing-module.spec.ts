import { describe, expect, it, jest } from '@jest/globals';
import { Controller, Get, Module, type INestApplication } from '@nestjs/common';
import { Test, type TestingModule } from '@nestjs/testing';
import {
  getRedisLockToken,
  RedisLockModule,
  RedisLockOptionsError,
  RedisLockService,
  WithLock,
} from 'nestjs-redis-lock';
import { RedisLockTestingModule, useLocksInMemory } from 'nestjs-redis-lock/testing';
import { cleanUp } from '../../../support/clean-up.js';
import { RecordingLogger } from '../../../support/recording-logger.js';
import { startModule } from '../../../support/start-module.js';
import { rejection, watch } from '../../../support/watch.js';

@Controller()
class OrderController {
  runs = 0;

  @Get('order')
  @WithLock('order', { wait: 0 })
  async order(): Promise<string> {
    this.runs += 1;
    return Promise.resolve('done');
  }

  @WithLock('named', { name: 'stock', wait: 0, permits: 3 })
  async named(): Promise<string> {
    return Promise.resolve('done');
  }
}

@Module({
  imports: [
    RedisLockModule.forRoot({ connection: 'redis://127.0.0.1:1', defaults: { ttl: 500_000 } }),
    RedisLockModule.forRootAsync({
      name: 'stock',
      useFactory: () => ({
        connection: { cluster: [{ host: '127.0.0.1', port: 1 }] },
        defaults: { ttl: 800_000, metadata: 'of the app' },
      }),
    }),
  ],
  controllers: [OrderController],
})
class AppModule {}

async function listen(module: TestingModule): Promise<INestApplication> {
  const app = module.createNestApplication();
  cleanUp(() => app.close());
  return app.listen(0, '127.0.0.1').then(() => app);
}

describe('a test of a whole app', () => {
  it('controls the locks of each service, without Redis, and can override the defaults', async () => {
    const builder = Test.createTestingModule({ imports: [AppModule] });
    const control = useLocksInMemory(builder);
    const controlOfStock = useLocksInMemory(builder, { name: 'stock', defaults: { ttl: 200_000 } });
    const app = await listen(await builder.compile());
    const ask = async (): Promise<number> => (await fetch(`${await app.getUrl()}/order`)).status;
    expect(await ask()).toBe(200);
    control.busy('order');
    expect(await ask()).toBe(409);
    const leases = [RedisLockService, getRedisLockToken('stock')].map(async (token) => {
      const lock = await app.get<RedisLockService>(token).acquire('a');
      return Math.ceil((lock.expiresAt - Date.now()) / 100_000);
    });
    expect(await Promise.all(leases)).toEqual([5, 2]);
    const stock = app.get<RedisLockService>(getRedisLockToken('stock'));
    expect(await stock.inspect('a')).toMatchObject({ metadata: 'of the app' });
    expect(await app.get(OrderController).named()).toBe('done');
    controlOfStock.fail();
    expect(await rejection(app.get(OrderController).named())).toMatchObject({ code: 'LOCK_BACKEND' });
  });

  it("keeps a default of the app if the test's option is undefined", async () => {
    const builder = Test.createTestingModule({ imports: [AppModule] });
    useLocksInMemory(builder, { defaults: { ttl: undefined } });
    useLocksInMemory(builder, { name: 'stock' });
    const app = await listen(await builder.compile());

    const lock = await app.get(RedisLockService).acquire('a');
    expect(lock.expiresAt - Date.now()).toBeGreaterThan(400_000);
  });

  it.each([
    ['useLocksInMemory()', RedisLockModule],
    ['RedisLockTestingModule', RedisLockTestingModule],
  ])('does not wait for a holder at its end if shutdownGrace is undefined, with %s', async (_, module) => {
    const builder = Test.createTestingModule({ imports: [module.forRoot({ shutdownGrace: undefined })] });
    if (module === RedisLockModule) useLocksInMemory(builder);
    const app = await builder.setLogger(new RecordingLogger()).compile();
    const lock = await app.get(RedisLockService).acquire('a');

    // Outside of tests, `shutdownGrace` defaults to ten seconds.
    jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate', 'queueMicrotask'] });
    cleanUp(() => void jest.useRealTimers());
    const closing = watch(app.close());
    await jest.advanceTimersByTimeAsync(5_000);
    expect([closing.state, lock.isHeld]).toEqual(['fulfilled', false]);
  });

  it('fails if both modules are imported, and the error names the remedy', async () => {
    const error = await rejection(
      Test.createTestingModule({ imports: [AppModule, RedisLockTestingModule.forRoot()] }).compile(),
    );
    expect(error.message).toMatch(/call useLocksInMemory\(builder\)/);
  });
});

it('a spy on acquire() sees direct calls and requests, also if it is set after the first call', async () => {
  const builder = Test.createTestingModule({
    imports: [RedisLockTestingModule.forRoot(), RedisLockTestingModule.forRoot({ name: 'stock' })],
    controllers: [OrderController],
  });
  const app = await listen(await builder.compile());
  const callInBothWays = async (): Promise<void> => {
    await app.get(OrderController).order();
    await fetch(`${await app.getUrl()}/order`);
  };
  await callInBothWays();

  const acquire = jest.spyOn(app.get(RedisLockService), 'acquire');
  await callInBothWays();

  const call = { key: 'order', options: { wait: 0 } };
  expect(acquire.mock.calls.map(([key, options]) => ({ key, options }))).toMatchObject([call, call]);
});

it.each([
  ['nothing', undefined],
  ['a lock of its own', { keys: ['order'], [Symbol.asyncDispose]: jest.fn() }],
])('a stub of acquire() that returns %s causes an error, and the method does not run', async (_, lock) => {
  const imports = [RedisLockTestingModule.forRoot(), RedisLockTestingModule.forRoot({ name: 'stock' })];
  const module = await startModule({ imports, controllers: [OrderController] });
  jest.spyOn(module.get(RedisLockService), 'acquire').mockResolvedValue(lock as never);

  const orders = module.get(OrderController);
  await expect(orders.order()).rejects.toThrow(RedisLockOptionsError);
  expect(orders.runs).toBe(0);
});

describe('a mock in place of the service', () => {
  const start = async (mock: object): Promise<INestApplication> => {
    const module = await Test.createTestingModule({ controllers: [OrderController] })
      .useMocker(() => mock)
      .setLogger(new RecordingLogger())
      .compile();
    return listen(module);
  };

  it.each([
    ['without acquire()', {}],
    // Automatic mockers create such objects.
    ['whose members are all functions', { internals: { isPassThrough: jest.fn() }, acquire: jest.fn() }],
    ['that returns a lock', { acquire: () => Promise.resolve({ keys: ['order'], [Symbol.asyncDispose]: jest.fn() }) }],
  ])('%s causes an error in direct calls and requests, and the method does not run', async (_, mock) => {
    const app = await start(mock);
    const orders = app.get(OrderController);
    const error = await rejection(orders.order());
    expect(error).toBeInstanceOf(RedisLockOptionsError);
    expect(error.message).toMatch(/OrderController\.order.*Do not mock RedisLockService: use RedisLockTestingModule/);
    expect((await fetch(`${await app.getUrl()}/order`)).status).toBe(500);
    expect(orders.runs).toBe(0);
  });
});
