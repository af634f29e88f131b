import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { beforeEach, describe, expect, it } from '@jest/globals';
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
const TRACED = 'tracing:nestjs-redis-lock:acquire:start';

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
const MISTAKES: Readonly<Record<string, () => unknown>> = {
  'a wrong key for acquire()': () => locks.acquire(['order:7', '']),
  'a wrong key for runOnce()': () => locks.runOnce('', { every: 1_000 } as never, nothing),
  'a wrong part of lockKey': () => lockKey`order:${[[1], 2] as never}`,
  'a wrong key for an async method': () => orders.pay(),
  'a wrong key for a method without async': () => orders.ship(),
  'a wrong key for a generator': async () => void (await orders.items().next()),
  'a wrong key for an Observable': async () => void (await firstValueFrom(orders.changes())),
  'a wrong key from a key function': () => orders.cancel(),
  'a reentry by withLock()': () => holding(() => locks.withLock('order:7', nothing)),
  'a reentry by tryAcquire()': () => holding(() => locks.tryAcquire('order:7')),
  'a reentry by an async method': () => holding(() => orders.pay(7)),
  'a reentry by a method without async': () => holding(() => orders.ship(7)),
  'a reentry by a generator': () => holding(async () => void (await orders.items(7).next())),
  'a reentry by an Observable': () => holding(async () => void (await firstValueFrom(orders.changes(7)))),
  'a wrong option of a call': () => locks.acquire('order:7', { ttl: -1 }),
  'permits for several keys': () => locks.acquire(['order:7', 'order:8'], { permits: 2 }),
  'a wrong result of a function among the options': () => orders.note(),
  'a wrong option of the decorator': () => applyDecorators(Orders.prototype, 'pay', [WithLock('a', { ttl: -1 })]),
  'wrong options of the module': () => RedisLockModule.forRoot([] as never),
  'a wrong value for forRoot()': () => start(RedisLockModule.forRoot(useFactory())),
  'a wrong value for forRootAsync()': () => start(RedisLockModule.forRootAsync({ useFactory })),
  'a wrong value for the testing module': () => start(RedisLockTestingModule.forRoot(WRONG)),
  'a missing lock': () => locks.assertLocked('order:7'),
};

describe.each([false, true])("the stack of an error shows the app's line, with tracing: %s", (isTraced) => {
  it.each(Object.entries(MISTAKES))('for %s', async (name, mistake) => {
    if (isTraced) {
      subscribe(TRACED, nothing);
      cleanUp(() => void unsubscribe(TRACED, nothing));
    }

    const error = await rejection((async () => mistake())());

    expect(error).toBeInstanceOf(RedisLockError);
    expect(linesIn(error)).toContainEqual(expect.stringContaining(`'${name}'`));
    expect(Error.stackTraceLimit).toBe(NODE_DEFAULT);
  });
});

it('the wrong key of a handler leads to its decorator, and only one line of the log describes it', async () => {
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

  // The source maps of swc have no line for a decorator. test/package/app/traces.mjs checks that line.
  expect(errors.map(linesIn)).toEqual([[expect.any(String)]]);
  expect(log.at('warn', 'error').filter((line) => line.includes('{params.idd}'))).toHaveLength(1);
});

it('an error that a key function throws keeps its stack', async () => {
  const { stack } = OWN_ERROR;

  expect(await rejection(orders.refuse())).toBe(OWN_ERROR);
  expect(OWN_ERROR.stack).toBe(stack);
});

it('a message keeps lines that look like frames', () => {
  const message = `Wrong:\n    at x (${FILE}:1:1)\n    at node:internal`;

  expect(new LockKeyError(message).stack).toContain(`${message}\n    at `);
});

it('an app can turn stacks off', async () => {
  Error.stackTraceLimit = 0;

  expect((await rejection(orders.pay())).stack).not.toContain('    at ');
});

it("the stack of an app's subclass begins with its own name and message", () => {
  class TenantKeyError extends LockKeyError {
    override name = 'TenantKeyError';
    override message = 'There is no tenant.';
  }

  expect(new TenantKeyError('').stack).toMatch(/^TenantKeyError: There is no tenant\./u);
});

it("the app's formatter of stacks cannot replace the error", async () => {
  const { prepareStackTrace } = Error as { prepareStackTrace?: unknown };
  Error.prepareStackTrace = () => {
    throw new TypeError('The formatter has a bug.');
  };

  const error = await rejection(orders.pay()).finally(() => Object.assign(Error, { prepareStackTrace }));

  expect(error).toBeInstanceOf(LockKeyError);
});
