// Tests the manual's advice about handlers and their interceptors, and shows the mistakes that the advice prevents.
import { beforeEach, describe, expect, it } from '@jest/globals';
import {
  Controller,
  Injectable,
  Post,
  RequestTimeoutException,
  UseInterceptors,
  type NestInterceptor,
} from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientProxyFactory, Transport } from '@nestjs/microservices';
import { RedisLockModule, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { lastValueFrom, map, mergeMap, race, Subject, throwError } from 'rxjs';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { Checkpoint } from '../../support/checkpoint.js';
import { cleanUp } from '../../support/clean-up.js';
import { startHttpApp } from '../../support/http-app.js';
import { closeLater, RootModule } from '../../support/root-module.js';
import { untilWaiting } from '../../support/until-waiting.js';
import { Stock, StockController } from '../examples/stock.controller.js';

let work: Checkpoint;

beforeEach(() => {
  work = new Checkpoint();
});

describe('docs/decorator.md: when a request times out', () => {
  @Injectable()
  class Payments {
    charges = 0;

    @WithLock('order', { wait: '1m' })
    async charge() {
      this.charges += 1;
    }

    @WithLock('order', { wait: 50 })
    async chargeSoon() {
      this.charges += 1;
    }
  }

  @Controller()
  class Orders {
    constructor(private readonly payments: Payments) {}

    @Post('provider')
    async provider() {
      await this.payments.charge();
    }

    @Post('handler')
    @WithLock('order', { wait: '1m' })
    async handler() {
      this.payments.charges += 1;
    }

    @Post('short-wait')
    async shortWait() {
      await this.payments.chargeSoon();
    }
  }

  it.each([
    { path: 'provider', status: 408, charges: 2 },
    { path: 'handler', status: 408, charges: 1 },
    { path: 'short-wait', status: 409, charges: 1 },
  ])('$path: a $status and a retry make $charges charge(s)', async ({ path, status, charges }) => {
    const timeout = new Subject<void>();
    const timedOut = timeout.pipe(mergeMap(() => throwError(() => new RequestTimeoutException())));
    const { app, url, locks } = await startHttpApp({
      controllers: [Orders],
      providers: [Payments],
      configure: (each) => each.useGlobalInterceptors({ intercept: (_, next) => race(next.handle(), timedOut) }),
    });
    const post = async (): Promise<number> => (await fetch(`${url}/${path}`, { method: 'POST' })).status;
    const holder = await locks.acquire('order');

    const first = post();
    if (status === 408) {
      await untilWaiting(locks, 'order');
      timeout.next();
    }
    expect(await first).toBe(status);
    await holder.release();

    // The retry queues behind the first call, if that is still waiting.
    expect(await post()).toBe(201);
    expect(app.get(Payments).charges).toBe(charges);
  });
});

describe('docs/decorator-reference.md: interceptors that emit a promise', () => {
  const slow: NestInterceptor = { intercept: (_, next) => next.handle().pipe(map(() => work.pass())) };

  @Controller()
  class Orders {
    @Post('above')
    @UseInterceptors(slow)
    @WithLock('order')
    async above() {}

    @Post('below')
    @WithLock('order')
    @UseInterceptors(slow)
    async below() {}
  }

  it.each([
    { path: 'above', held: ['order'] },
    { path: 'below', held: [] },
  ])('the promise of an interceptor $path the lock runs under $held', async ({ path, held }) => {
    const http = await startHttpApp({ controllers: [Orders] });

    const response = fetch(`${http.url}/${path}`, { method: 'POST' });
    await work.arrived();
    const keys = await http.takenKeys();
    work.open();

    expect((await response).status).toBe(201);
    expect(keys).toEqual(held);
  });
});

it('docs/microservices.md: two requests for the last item take turns', async () => {
  let available = 1;
  const stock: Stock = {
    async reserveIfAvailable() {
      const before = available;
      await work.pass();
      available = Math.max(before - 1, 0);
      return before > 0;
    },
  };
  const tcp = { transport: Transport.TCP, options: { host: '127.0.0.1', port: await freePort() } } as const;
  const root = {
    module: RootModule,
    imports: [RedisLockModule.forRoot({ connection: 'memory:', defaults: { wait: '1m' } })],
    controllers: [StockController],
    providers: [{ provide: Stock, useValue: stock }],
  };
  const app = await NestFactory.createMicroservice(root, { ...tcp, logger: false, abortOnError: false });
  closeLater(app);
  await app.listen();
  const client = ClientProxyFactory.create(tcp);
  cleanUp(() => client.close());

  const replies = [1, 2].map(() => lastValueFrom(client.send<boolean>('reserve', { item: 'lamp' })));
  await untilWaiting(app.get(RedisLockService), 'item:lamp');
  work.open();

  expect(await Promise.all(replies)).toEqual([true, false]);
});
