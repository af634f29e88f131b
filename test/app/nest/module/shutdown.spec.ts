import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { setImmediate as afterPromises } from 'node:timers/promises';
import {
  Controller,
  Get,
  Injectable,
  Module,
  type BeforeApplicationShutdown,
  type DynamicModule,
  type ModuleMetadata,
  type OnApplicationShutdown,
} from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { InjectRedisLock, RedisLockModule, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { Checkpoint } from '../../../support/checkpoint.js';
import { eventually } from '../../../support/eventually.js';
import { PLATFORMS, startHttpApp, type HttpApp } from '../../../support/http-app.js';
import { startContext } from '../../../support/nest-context.js';
import { uniqueKey } from '../../../support/unique-key.js';
import { untilWaiting } from '../../../support/until-waiting.js';
import { rejection, watch } from '../../../support/watch.js';

const stage = { draining: new Checkpoint(), work: new Checkpoint() };

beforeEach(() => {
  Object.assign(stage, { draining: new Checkpoint(), work: new Checkpoint() });
});
afterEach(() => {
  stage.draining.open();
  stage.work.open();
});

/** Like the worker of a queue: takes jobs until the last hook of the shutdown, and finishes the current one. */
@Injectable()
class Worker implements OnApplicationShutdown {
  readonly results: unknown[] = [];

  constructor(private readonly locks: RedisLockService) {}

  async onApplicationShutdown(): Promise<void> {
    this.results.push(await this.locks.withLock('job', () => 'of the service').catch((error: unknown) => error));
    this.results.push(await this.job().catch((error: unknown) => error));
  }

  @WithLock('job')
  async job(): Promise<string> {
    return 'of the decorator';
  }
}

@Module({ providers: [Worker] })
class Jobs {}

const locks = (isGlobal = true): DynamicModule => RedisLockModule.forRoot({ connection: 'memory:', isGlobal });

it.each<[string, () => ModuleMetadata]>([
  ['imported before the locks', () => ({ imports: [Jobs, locks()] })],
  ['imported after the locks', () => ({ imports: [locks(), Jobs] })],
  ['in the root module', () => ({ imports: [locks(false)], providers: [Worker] })],
])('jobs get their locks until the workers are closed (workers %s)', async (_, metadata) => {
  const root = { module: class RootModule {}, ...metadata() };
  const app = await NestFactory.createApplicationContext(root, { logger: false });
  const { results } = app.get(Worker, { strict: false });
  // A process that gets two signals calls `close()` twice.
  await Promise.all([app.close(), app.close()]);
  expect(results.slice(0, 2)).toEqual(['of the service', 'of the decorator']);
  expect(await rejection(app.get(RedisLockService).acquire('job'))).toMatchObject({ code: 'LOCK_CLOSED' });
});

it('a holder can take more locks during a shutdown, and finishes before its database closes', async () => {
  class Database implements OnApplicationShutdown {
    isOpen = true;

    onApplicationShutdown(): void {
      this.isOpen = false;
    }
  }
  const { app, locks } = await startContext({ providers: [Database] });
  const order = async (): Promise<boolean> => {
    await using _lock = await locks.acquire('order');
    await stage.work.pass();
    return await locks.withLock(['stock', 'money'], () => app.get(Database).isOpen);
  };
  const ordered = order();
  await stage.work.arrived();
  const closed = app.close();
  stage.work.open();
  expect(await ordered).toBe(true);
  await closed;
});

it('a holder that does not finish within the grace period loses its lock, and the next app gets it', async () => {
  const lock = { connection: 'memory:', keyPrefix: uniqueKey('app'), shutdownGrace: 50 };
  const { app, locks } = await startContext({ lock });
  const held = await locks.acquire('it');
  await app.close();
  expect([held.isHeld, held.signal.reason]).toMatchObject([false, { code: 'LOCK_LOST', reason: 'shutdown' }]);
  const next = await startContext({ lock });
  expect(await next.locks.tryAcquire('it')).not.toBeNull();
});

it('the log names the method that a shutdown cuts off, and says that minHold keeps the key', async () => {
  @Injectable()
  class Reports {
    @WithLock('report', { minHold: 60_000 })
    async run(): Promise<void> {
      await stage.work.pass();
    }
  }
  const { app, log } = await startContext({ providers: [Reports], lock: { shutdownGrace: 50 } });
  void app.get(Reports).run();
  await stage.work.arrived();
  await app.close();
  expect(log.at('warn')).toEqual([
    'Lock "report" was lost: the application shut down, and shutdownGrace expired (50 ms; Reports.run was still running; minHold keeps the key locked for another 60 s). See docs/troubleshooting.md#a-lock-was-lost.',
  ]);
});

it('a holder gets the locks of another module until it has finished', async () => {
  let job: Promise<string> | undefined;
  @Injectable()
  class LateWorker implements OnApplicationShutdown {
    constructor(
      private readonly orders: RedisLockService,
      @InjectRedisLock('stock') private readonly stock: RedisLockService,
    ) {}

    async onApplicationShutdown(): Promise<void> {
      job = this.orders.withLock('order', async () => {
        await stage.work.pass();
        return this.stock.withLock('item', () => 'took both');
      });
      await stage.work.arrived();
    }
  }
  const imports = [RedisLockModule.forRoot({ name: 'stock', connection: 'memory:' })];
  const { app } = await startContext({ imports, providers: [LateWorker] });
  const closed = app.close();
  await stage.work.arrived();
  // Gives the idle `stock` module a chance to close too early.
  await afterPromises();
  stage.work.open();
  expect(await job).toBe('took both');
  await closed;
});

describe.each(PLATFORMS)('on $platform', ({ adapter }) => {
  /** Keeps the app serving for a while, like Terminus with `gracefulShutdownTimeoutMs`. */
  class Drain implements BeforeApplicationShutdown {
    async beforeApplicationShutdown(): Promise<void> {
      await stage.draining.pass();
    }
  }

  @Module({ providers: [Drain] })
  class DrainModule {}

  @Controller()
  class Orders {
    constructor(private readonly locks: RedisLockService) {}

    @Get('pay')
    @WithLock('pay')
    async pay(): Promise<string> {
      return 'paid';
    }

    @Get('work')
    @WithLock('work')
    async work(): Promise<string> {
      await stage.work.pass();
      return 'worked';
    }

    @Get('service')
    async byService(): Promise<void> {
      await this.locks.withLock('work', { wait: Infinity }, () => undefined);
    }

    @Get('both')
    async both(): Promise<void> {
      await using _lock = await this.locks.acquire('order');
      await this.locks.withLock('work', () => undefined);
    }
  }

  it.each([
    { order: 'before', imports: () => [DrainModule, locks()] },
    { order: 'after', imports: () => [locks(), DrainModule] },
  ])('requests get their turn while the app still serves (imported $order the locks)', async ({ imports }) => {
    const root = { module: class RootModule {}, imports: imports(), controllers: [Orders] };
    const app = await NestFactory.create(root, adapter(), { logger: false });
    await app.listen(0, '127.0.0.1');
    const url = await app.getUrl();
    const get = (path: string): Promise<Response> => fetch(`${url}/${path}`, { headers: { connection: 'close' } });
    const holder = get('work');
    await stage.work.arrived();
    const closed = watch(app.close());
    await stage.draining.arrived();
    // Lets Nest call the other `beforeApplicationShutdown()` hooks while `Drain` is still waiting.
    await afterPromises();
    expect((await get('pay')).status).toBe(200);
    const waiter = get('work');
    await untilWaiting(app.get(RedisLockService), 'work');
    stage.draining.open();
    expect(closed.state).toBe('pending');
    stage.work.open();
    expect([await (await holder).text(), await (await waiter).text()]).toEqual(['worked', 'worked']);
    await eventually(() => closed.state === 'fulfilled');
  });

  const request = async ({ url }: HttpApp, path: string): Promise<number> =>
    (await fetch(`${url}/${path}`, { headers: { connection: 'close' } })).status;

  it('a request that still waits after the grace period is refused', async () => {
    const http = await startHttpApp({ adapter, controllers: [Orders], lock: { shutdownGrace: 50 } });
    const release = await http.takeAsStranger('work', Infinity);
    const answer = request(http, 'service');
    await untilWaiting(http.locks, 'work');
    await http.app.close();
    expect(await answer).toBe(503);
    await release();
  });

  it('a request that outlasts the grace period keeps its key until it has finished', async () => {
    const http = await startHttpApp({ adapter, controllers: [Orders], lock: { shutdownGrace: 50 } });
    const losses: unknown[] = [];
    http.locks.events$.subscribe((event) => event.type === 'lost' && losses.push(event));
    const answer = request(http, 'work');
    await stage.work.arrived();
    const closed = http.app.close();
    await eventually(() => losses.length > 0);

    expect(await http.locks.tryAcquire('work')).toBeNull();
    stage.work.open();
    expect(await answer).toBe(200);
    await closed;
    expect([await http.takenKeys(), losses.length]).toEqual([[], 1]);
  });

  it('a request that holds a lock and is refused a second one gets a status that its client does not retry', async () => {
    const http = await startHttpApp({ adapter, controllers: [Orders], lock: { shutdownGrace: 0 } });
    const release = await http.takeAsStranger('work', Infinity);
    const answer = request(http, 'both');
    await untilWaiting(http.locks, 'work');
    await http.app.close();
    expect(await answer).toBe(424);
    await release();
  });
});
