import 'reflect-metadata';
import { randomInt } from 'node:crypto';
import { describe, expect, it, jest } from '@jest/globals';
import { Controller, Get, Param, type INestApplication } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';
import { LockTestControl, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { cleanUp } from '../support/clean-up.js';
import { Catalogs } from './examples/catch-errors.js';
import { OrderController } from './examples/order.controller.js';
import { ShipmentController } from './examples/shipment.controller.js';

@Controller()
class StackedController {
  @Get('request/:id')
  @WithLock('argument:{0}')
  @WithLock('request:{params.id}')
  async aboveRequest(@Param('id') id: string) {
    return id;
  }

  @Get('constant/:id')
  @WithLock('argument:{0}')
  @WithLock('constant')
  async aboveConstant(@Param('id') id: string) {
    return id;
  }

  @Get('arguments/:id')
  @WithLock('upper:{0}')
  @WithLock('lower:{0}')
  async twoArguments(@Param('id') id: string) {
    return id;
  }
}

async function startApp(): Promise<INestApplication> {
  const module = await Test.createTestingModule({
    imports: [RedisLockTestingModule.forRoot()],
    controllers: [StackedController, OrderController, ShipmentController],
    providers: [Catalogs],
  }).compile();
  const app = module.createNestApplication({ logger: false });
  cleanUp(() => app.close());
  return app.init();
}

/** The example keeps its payments in files, which other test runs see too. */
const newOrder = (): number => randomInt(2 ** 40);

/** Collects the keys in the order in which they are acquired. */
function watchKeys(app: INestApplication): readonly string[] {
  const keys: string[] = [];
  app.get(RedisLockService).events$.subscribe((event) => {
    if (event.type === 'held') keys.push(...event.keys);
  });
  return keys;
}

it('docs/getting-started.md: a shipment waits for the payment of its order', async () => {
  const app = await startApp();
  const shipments = app.get(ShipmentController);
  const [paid, unpaid] = [newOrder(), newOrder()];

  const payment = app.get(OrderController).pay(paid);

  expect(await shipments.ship(unpaid)).toEqual({ order: unpaid, shipped: false });
  expect(await shipments.ship(paid)).toEqual({ order: paid, shipped: true });
  await payment;
});

describe('docs/decorator-reference.md: several decorators on one method', () => {
  it.each([
    { path: 'request/7', order: ['request:7', 'argument:7'] },
    { path: 'constant/7', order: ['constant', 'argument:7'] },
    { path: 'arguments/7', order: ['upper:7', 'lower:7'] },
  ])('a request acquires $order', async ({ path, order }) => {
    const app = await startApp();
    await app.listen(0, '127.0.0.1');
    const keys = watchKeys(app);

    const response = await fetch(`${await app.getUrl()}/${path}`);

    expect(await response.text()).toBe('7');
    expect(keys).toEqual(order);
  });

  it('a direct call acquires from top to bottom', async () => {
    const app = await startApp();
    const keys = watchKeys(app);

    await app.get(StackedController).aboveConstant('7');

    expect(keys).toEqual(['argument:7', 'constant']);
  });
});

describe('docs/errors.md: catch an error', () => {
  it('tells a taken lock from an outage, and only downloads under the lock', async () => {
    const app = await startApp();
    const control = app.get(LockTestControl);
    const download = jest.fn(async () => {});

    expect(await app.get(Catalogs).refresh('free', download)).toBe('refreshed');

    control.busy('catalog:taken');
    expect(await app.get(Catalogs).refresh('taken', download)).toBe('in progress');

    control.fail();
    expect(await app.get(Catalogs).refresh('down', download)).toBe('postponed');
    control.recover();

    expect(download).toHaveBeenCalledTimes(1);
  });

  it('rethrows an error of the work', async () => {
    const app = await startApp();
    const error = new Error('the download failed');

    await expect(app.get(Catalogs).refresh('free', () => Promise.reject(error))).rejects.toBe(error);
  });
});
