// The error for a mistake in the app has to lead to its place: by the stack, or by naming the method.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { beforeEach, expect, it } from '@jest/globals';
import {
  Catch,
  Controller,
  Get,
  Injectable,
  type ArgumentsHost,
  type DynamicModule,
  type ExceptionFilter,
} from '@nestjs/common';
import { APP_FILTER } from '@nestjs/core';
import { lockKey, LockKeyError, RedisLockError, RedisLockModule, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { firstValueFrom, Observable, of } from 'rxjs';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { cleanUp } from '../../../support/clean-up.js';
import { startHttpApp } from '../../../support/http-app.js';
import { startModule } from '../../../support/start-module.js';
import { rejection } from '../../../support/watch.js';

const FILE = fileURLToPath(import.meta.url);
const SOURCE = readFileSync(FILE, 'utf8').split('\n');
const NODE_DEFAULT = 10;

/** The lines of this file that the stack leads to. */
function linesIn({ stack = '' }: Error): string[] {
  const frames = stack.split('\n').filter((line) => line.startsWith('    at '));
  expect(frames.length).toBeLessThanOrEqual(NODE_DEFAULT);
  return frames
    .filter((frame) => frame.includes(FILE))
    .map((frame) => SOURCE[Number(/:(\d+):\d+\)?$/u.exec(frame)?.[1]) - 1] ?? '');
}

const OWN_ERROR = new LockKeyError('There is no such order.');

@Injectable()
class Orders {
  @WithLock('order:{0}')
  async pay(_id?: number): Promise<void> {}

  @WithLock('order:{0}')
  ship(_id?: number): Promise<void> {
    return Promise.resolve();
  }

  @WithLock('order:{0}')
  async *items(_id?: number): AsyncGenerator<number> {
    yield 1;
  }

  @WithLock('order:{0}')
  changes(_id?: number): Observable<number> {
    return of(1);
  }

  @WithLock(({ args: [id] }) => `order:${id}`)
  async cancel(_id?: number): Promise<void> {}

  @WithLock('order', { metadata: () => 7 as never })
  async note(): Promise<void> {}

  @WithLock(() => {
    throw OWN_ERROR;
  })
  async refuse(): Promise<void> {}
}

let locks: RedisLockService;
let orders: Orders;

beforeEach(async () => {
  // Jest raises the limit on stack frames, so this restores the default that an app has.
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = NODE_DEFAULT;
  cleanUp(() => void (Error.stackTraceLimit = stackTraceLimit));

  const module = await startModule({ imports: [RedisLockTestingModule.forRoot()], providers: [Orders] });
  locks = module.get(RedisLockService);
  orders = module.get(Orders);
});

const start = (module: DynamicModule): Promise<unknown> => startModule({ imports: [module] });
const WRONG = { defaults: { ttl: -1 } };
const useFactory = () => ({ ...WRONG, connection: 'memory:' });
const nothing = (): void => undefined;
const holding = (work: () => unknown): Promise<unknown> => locks.withLock('order:7', work);

/** Keep each mistake on the same line as its name: the test looks for the name in the lines that the stack shows. */
const MISTAKES_IN_CALLS: Readonly<Record<string, () => unknown>> = {
  'a wrong key for acquire()': () => locks.acquire(['order:7', '']),
  'a wrong key for runOnce()': () => locks.runOnce('', { every: 1_000 } as never, nothing),
  'a wrong part of lockKey': () => lockKey`order:${[[1], 2] as never}`,
  'a reentry by withLock()': () => holding(() => locks.withLock('order:7', nothing)),
  'a reentry by tryAcquire()': () => holding(() => locks.tryAcquire('order:7')),
  'a wrong option of a call': () => locks.acquire('order:7', { ttl: -1 }),
  'permits for several keys': () => locks.acquire(['order:7', 'order:8'], { permits: 2 }),
  'wrong options of the module': () => RedisLockModule.forRoot([] as never),
  'a missing lock': () => locks.assertLocked('order:7'),
};

it.each(Object.entries(MISTAKES_IN_CALLS))("the stack shows the app's line for %s", async (name, mistake) => {
  const error = await rejection((async () => mistake())());

  expect(error).toBeInstanceOf(RedisLockError);
  expect(linesIn(error)).toContainEqual(expect.stringContaining(`'${name}'`));
});

it.each<[string, string, () => unknown]>([
  ['a wrong key for an async method', 'Orders.pay', () => orders.pay()],
  ['a wrong key for a method without async', 'Orders.ship', () => orders.ship()],
  ['a wrong key for a generator', 'Orders.items', () => orders.items().next()],
  ['a wrong key for an Observable', 'Orders.changes', () => firstValueFrom(orders.changes())],
  ['a wrong key from a key function', 'Orders.cancel', () => orders.cancel()],
  ['a reentry by an async method', 'Orders.pay', () => holding(() => orders.pay(7))],
  ['a reentry by a method without async', 'Orders.ship', () => holding(() => orders.ship(7))],
  ['a reentry by a generator', 'Orders.items', () => holding(() => orders.items(7).next())],
  ['a reentry by an Observable', 'Orders.changes', () => holding(() => firstValueFrom(orders.changes(7)))],
  ['a wrong result of a function among the options', 'Orders.note', () => orders.note()],
  ['a wrong option', 'Orders.pay', () => applyDecorators(Orders.prototype, 'pay', [WithLock('a', { ttl: -1 })])],
  ['a wrong value for the module', 'forRoot()', () => start(RedisLockModule.forRoot(useFactory()))],
  ['a wrong value from a factory', 'forRootAsync()', () => start(RedisLockModule.forRootAsync({ useFactory }))],
  ['a wrong value for the testing module', 'forRoot()', () => start(RedisLockTestingModule.forRoot(WRONG))],
])('the message for %s names %s', async (_, method, mistake) => {
  const error = await rejection((async () => mistake())());

  expect(error).toBeInstanceOf(RedisLockError);
  expect(error.message).toContain(method);
});

it('the error for a named service that the app lacks shows an import that works', async () => {
  @Injectable()
  class Stock {
    @WithLock('stock', { name: 'stock' })
    async count(): Promise<number> {
      return 7;
    }
  }
  const startWith = (options: { name?: string }) =>
    startModule({ imports: [RedisLockTestingModule.forRoot(options)], providers: [Stock] });

  const { message } = await rejection(startWith({}));
  const [, name = ''] = /forRoot\(\{ name: "(\w+)" \}\)/u.exec(message) ?? [];
  const module = await startWith({ name });

  expect(await module.get(Stock).count()).toBe(7);
});

it('the wrong key of a handler names the handler, and only one line of the log describes it', async () => {
  @Controller()
  class OrderController {
    @Get('orders/:id')
    @WithLock('order:{params.idd}')
    async read(): Promise<void> {}
  }
  const errors: Error[] = [];
  @Catch(LockKeyError)
  class Filter implements ExceptionFilter {
    catch(exception: Error, host: ArgumentsHost): void {
      errors.push(exception.cause as Error);
      host.switchToHttp().getResponse<{ end(): void }>().end();
    }
  }
  const { url, log } = await startHttpApp({
    controllers: [OrderController],
    providers: [{ provide: APP_FILTER, useClass: Filter }],
  });

  await fetch(`${url}/orders/7`);

  expect(errors.map(({ message }) => message)).toEqual([expect.stringContaining('OrderController.read')]);
  expect(log.at('warn', 'error').filter((line) => line.includes('{params.idd}'))).toHaveLength(1);
});

it('an error that a key function throws keeps its stack', async () => {
  const { stack } = OWN_ERROR;

  expect(await rejection(orders.refuse())).toBe(OWN_ERROR);
  expect(OWN_ERROR.stack).toBe(stack);
});
