import 'reflect-metadata';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { expect, it, jest } from '@jest/globals';
import { Controller, Global, Module } from '@nestjs/common';
import type { INestApplication, Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import {
  ClientProxy,
  ClientProxyFactory,
  MessagePattern,
  Transport,
  type ClientOptions,
  type RmqOptions,
} from '@nestjs/microservices';
import { Redis } from 'ioredis';
import { LockLostError, RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { lastValueFrom } from 'rxjs';
import { freePort } from '../../tools/redis-server/free-port.js';
import { Checkpoint } from '../support/checkpoint.js';
import { eventually } from '../support/eventually.js';
import { cleanUp } from '../support/clean-up.js';
import { startContext } from '../support/nest-context.js';
import { startRabbitMq } from '../support/rabbitmq.js';
import { uniqueKey } from '../support/unique-key.js';
import { untilWaiting } from '../support/until-waiting.js';
import { AppModule as QuickStartModule } from './examples/app.module.js';
import { AppModule as ByHostModule } from './examples/by-host.module.js';
import { AppModule as ByUrlModule } from './examples/by-url.module.js';
import { ConfiguredModule } from './examples/configured.js';
import { Exports } from './examples/exports.service.js';
import { LockHealthModule } from './examples/health.js';
import { describeOrderLocks } from './examples/list-locks.js';
import { AppModule as NamedModule, Stock } from './examples/named.js';
import { PaidOrders } from './examples/refused-event.js';
import { ReportController, Reports } from './examples/report.controller.js';
import { Invoices } from './examples/service.js';
import { ObservedModule } from './examples/telemetry.js';
import { Warehouse } from './examples/warehouse.service.js';

const url = process.env.TEST_REDIS_URL ?? '';

/** Starts the module of an example, with the address of the test server instead of that in the example. */
async function startExample(module: Type): Promise<INestApplication> {
  const imports = Reflect.getMetadata('imports', module) as unknown[];
  Reflect.defineMetadata('imports', [RedisLockModule.forRoot({ connection: url }), ...imports.slice(1)], module);
  const app = await NestFactory.create(module, { logger: false });
  cleanUp(() => app.close());
  return app;
}

/** Adds the module of an example to an app that already has its lock module. */
async function startAppWith(module: Type): Promise<INestApplication> {
  const imports = [RedisLockModule.forRoot({ connection: url }), module];
  const app = await NestFactory.create(
    { module: class RootModule {}, imports },
    { logger: false, abortOnError: false },
  );
  cleanUp(() => app.close());
  return app;
}

it('OpenTelemetry: starts without an SDK', async () => {
  const app = await startAppWith(ObservedModule);
  expect(await app.get(RedisLockService).withLock(uniqueKey(), async () => 'done')).toBe('done');
});

it('health: is up', async () => {
  const app = await startAppWith(LockHealthModule);
  await app.listen(0, '127.0.0.1');
  const response = await fetch(`${await app.getUrl()}/health/locks`);
  expect([response.status, await response.json()]).toMatchObject([
    200,
    { details: { locks: { wakeUps: 'unopened' } } },
  ]);
});

it('quick start: starts the app, which charges an order once', async () => {
  await startExample(QuickStartModule);
  process.env.PORT = String(await freePort());
  const create = jest.spyOn(NestFactory, 'create');
  await import('./examples/main.js');
  const app = (await create.mock.results[0]?.value) as INestApplication;
  cleanUp(() => app.close());
  create.mockRestore();
  const address = `http://localhost:${process.env.PORT}`;
  await eventually(() => fetch(address));
  const order = Date.now();
  const pay = async (): Promise<unknown> =>
    (await fetch(`${address}/orders/${order}/payment`, { method: 'POST' })).json();
  const answers = await Promise.all([pay(), pay()]);
  expect(answers).toEqual(expect.arrayContaining([true, false].map((charged) => ({ order, charged }))));
});

it('in a service: saves the file under the lock', async () => {
  const { app } = await startContext({ providers: [Exports] });
  const saved: string[] = [];
  await app.get(Exports).run(
    'c1',
    async () => 'file',
    async (file) => void saved.push(file),
  );
  expect(saved).toEqual(['file']);
});

it('configured: takes the address from the environment', async () => {
  process.env.REDIS_URL = url;
  const app = await NestFactory.createApplicationContext(ConfiguredModule, { logger: false });
  cleanUp(() => app.close());
  expect(await app.get(RedisLockService).withLock(uniqueKey(), async () => 'done')).toBe('done');
});

it('service: skips if the lock is already held', async () => {
  const { app, locks } = await startContext({ providers: [Invoices] });
  const deliver = jest.fn(() => Promise.resolve());

  const held = await locks.acquire('invoice:7');
  await app.get(Invoices).trySend('7', deliver);
  expect(deliver).not.toHaveBeenCalled();

  await held.release();
  await app.get(Invoices).trySend('7', deliver);
  expect(deliver).toHaveBeenCalledTimes(1);
  expect(await locks.inspect('invoice:7')).toBeNull();
});

it('refused event: is repeated until the lock is free', async () => {
  const broker = await startRabbitMq();
  const options: RmqOptions & ClientOptions = {
    transport: Transport.RMQ,
    options: { urls: [broker], queue: 'orders', noAck: false },
  };
  // A listener ignores the module's `wait`.
  const locks = RedisLockModule.forRoot({ connection: url, maxWaiters: 0 });
  @Module({ imports: [locks], controllers: [PaidOrders] })
  class ShippingModule {}
  const service = await NestFactory.createMicroservice(ShippingModule, { ...options, logger: false });
  await service.listen();
  const id = uniqueKey();
  const lock = await service.get(RedisLockService).acquire(`order:${id}`);
  const client = ClientProxyFactory.create({ ...options, options: { ...options.options, noAck: true } });
  let refusals = 0;
  const onRefused = (): void => void (refusals += 1);
  subscribe('nestjs-redis-lock:refused', onRefused);
  await lastValueFrom(client.emit({ event: 'order.paid' }, { id }), { defaultValue: undefined });
  await eventually(() => refusals > 1);
  unsubscribe('nestjs-redis-lock:refused', onRefused);
  expect(service.get(PaidOrders).shipped).toEqual([]);
  await lock.release();
  await eventually(() => service.get(PaidOrders).shipped.length > 0);
  expect(service.get(PaidOrders).shipped).toEqual([id]);
  await client.close();
  await service.close();
});

it('decorator: saves a report, unless the lock was lost while it was rendered', async () => {
  const reports = { render: jest.fn(async () => 'report'), save: jest.fn(async () => {}) };
  const { app, locks } = await startContext({
    providers: [ReportController, { provide: Reports, useValue: reports }],
  });
  const rebuild = (): Promise<void> => app.get(ReportController).rebuild('c1');
  await rebuild();

  reports.render.mockImplementation(async () => {
    await locks.forceRelease('report:c1');
    return 'late';
  });
  await expect(rebuild()).rejects.toThrow(LockLostError);
  expect(reports.save.mock.calls).toEqual([['c1', 'report']]);
});

it('decorator: sends one message for an item at a time', async () => {
  const checkpoint = new Checkpoint();
  @Controller()
  class Shelves {
    @MessagePattern('reserve')
    async reserve(): Promise<boolean> {
      await checkpoint.pass();
      return true;
    }
  }
  const tcp = { transport: Transport.TCP, options: { host: '127.0.0.1', port: await freePort() } } as const;
  const root = { module: class ShelvesModule {}, controllers: [Shelves] };
  const shelves = await NestFactory.createMicroservice(root, { ...tcp, logger: false });
  cleanUp(() => shelves.close());
  await shelves.listen();
  const client = { provide: ClientProxy, useValue: ClientProxyFactory.create(tcp) };
  cleanUp(() => client.useValue.close());
  const { app, locks } = await startContext({ providers: [Warehouse, client] });

  const reservation = app.get(Warehouse).reserve('7');
  const replies = Promise.all([lastValueFrom(reservation), lastValueFrom(reservation)]);
  await checkpoint.arrived();
  await untilWaiting(locks, 'item:7');
  checkpoint.open();

  expect(await replies).toEqual([true, true]);
  expect(checkpoint.mostInside).toBe(1);
});

it('service: lists the locks of orders', async () => {
  const { locks } = await startContext({});
  const lines = await locks.withLock(['order:1', 'invoice:1'], () => describeOrderLocks(locks));
  expect(lines).toEqual([expect.stringMatching(`^order:1 is held by .+:${process.pid}:`)]);
});

it.each([
  { settings: 'a URL', module: ByUrlModule },
  { settings: 'a host and a port', module: ByHostModule },
])('getting started: connects with $settings from the environment', async ({ module }) => {
  const { hostname, port } = new URL(url);
  Object.assign(process.env, { REDIS_URL: url, REDIS_HOST: hostname, REDIS_PORT: port });
  const app = await NestFactory.createApplicationContext(module, { logger: false });
  cleanUp(() => app.close());
  const redis = new Redis(url);
  cleanUp(() => redis.quit());

  const key = uniqueKey();
  expect(await app.get(RedisLockService).withLock(key, () => redis.exists(`lock:${key}`))).toBe(1);
});

it('named: two services, one on a client of the app', async () => {
  const redis = new Redis(url);
  process.env.REDIS_URL = url;
  @Global()
  @Module({ providers: [{ provide: 'REDIS', useValue: redis }], exports: ['REDIS'] })
  class ClientModule {}
  const root = { module: class RootModule {}, imports: [ClientModule, NamedModule] };
  const app = await NestFactory.createApplicationContext(root, { logger: false });
  const stock = app.get(Stock);
  const lock = await stock.locks.acquire('item:1');
  expect(await redis.exists('lock:stock:item:1')).toBe(1);
  await lock.release();
  expect(await stock.take('1')).toBe('1');
  expect(stock.locks).not.toBe(app.get(RedisLockService));
  await app.close();
  expect(await redis.ping()).toBe('PONG');
  await redis.quit();
});
