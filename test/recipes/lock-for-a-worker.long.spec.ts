import { beforeEach, expect, it } from '@jest/globals';
import { BullModule, getQueueToken } from '@nestjs/bullmq';
import type { Queue } from 'bullmq';
import { Orders, Shipments, Shop, type Shipment } from '../../sample/recipes/lock-for-a-worker/orders.js';
import { eventually } from '../support/eventually.js';
import { startContext, type NestContext } from '../support/nest-context.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { uniqueKey } from '../support/unique-key.js';
import { untilWaiting } from '../support/until-waiting.js';

let redis: RedisServer;
let nest: NestContext;
let queue: Queue<Shipment>;
let shop: Pick<Shop, 'pay' | 'ship'>;
let steps: string[];

// Order 7 is paid, and its job waits in a paused queue on another Redis.
beforeEach(async () => {
  redis = await startRedis({ settings: ['appendonly yes', 'appendfsync always'] });
  steps = [];
  shop = {
    pay: async () => undefined,
    ship: async () => void steps.push(nest.locks.current()?.isContinued ? 'shipped by ticket' : 'shipped'),
  };
  nest = await startContext({
    lock: { connection: redis.url },
    imports: [
      BullModule.forRoot({ connection: { url: process.env.TEST_REDIS_URL ?? '' }, prefix: uniqueKey('bull') }),
      BullModule.registerQueue({ name: 'shipments' }),
    ],
    providers: [Orders, Shipments, { provide: Shop, useValue: shop }],
  });
  queue = nest.app.get(getQueueToken('shipments'));
  await queue.pause();
  await nest.app.get(Orders).buy(7);
});

const untilJobIs = (state: string) => eventually(async () => (await queue.getJobState('order-7')) === state);

it('the worker ships the order before a waiting caller gets the lock', async () => {
  const changed = nest.locks.withLock('order:7', { wait: '1m' }, () => steps.push('changed'));
  await untilWaiting(nest.locks, 'order:7');
  await queue.resume();

  await changed;
  expect(steps).toEqual(['shipped by ticket', 'changed']);
});

it('delays the job while Redis is down, and uses its ticket afterwards', async () => {
  await redis.kill();
  await queue.resume();
  await untilJobIs('delayed');
  await redis.restart();

  await untilJobIs('completed');
  expect(steps).toEqual(['shipped by ticket']);
});

it('delays a job with an outdated ticket until the lock is free', async () => {
  await nest.locks.forceRelease('order:7');
  const lock = await nest.locks.acquire('order:7');
  await queue.resume();
  await untilJobIs('delayed');
  await lock.release();

  await untilJobIs('completed');
  expect(steps).toEqual(['shipped']);
});

it('counts a refused inner lock as a failed attempt, and not as a delay', async () => {
  const printer = await nest.locks.acquire('printer');
  shop.ship = async () => {
    steps.push('packed');
    await nest.locks.withLock('printer', { wait: 0 }, () => steps.push('labelled')).finally(() => printer.release());
  };
  await queue.resume();

  await untilJobIs('completed');
  expect(steps).toEqual(['packed', 'packed', 'labelled']);
  expect((await queue.getJob('order-7'))?.attemptsMade).toBe(2);
});

it('adds no second job and leaves the order free when the purchase is repeated', async () => {
  await queue.resume();
  await untilJobIs('completed');
  await nest.app.get(Orders).buy(7);

  expect(await queue.getJobCountByTypes('waiting', 'active', 'delayed', 'completed')).toBe(1);
  expect(await nest.locks.inspect('order:7')).toBeNull();
});
