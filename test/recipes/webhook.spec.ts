import { beforeEach, expect, it, jest } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { LockTestControl, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { deliver } from '../../sample/recipes/webhook/main.js';
import { OrderEvents } from '../../sample/recipes/webhook/order-events.js';
import { WebhookController } from '../../sample/recipes/webhook/webhook.controller.js';
import { cleanUp } from '../support/clean-up.js';

const PAID = { id: 'paid', orderId: '7' };

let url: string;
let locks: LockTestControl;
let handled: string[];
let events: Pick<OrderEvents, 'handleOnce'>;

beforeEach(async () => {
  handled = [];
  events = { handleOnce: async ({ id }) => void handled.push(id) };
  const module = await Test.createTestingModule({
    imports: [RedisLockTestingModule.forRoot({ defaults: { backendWait: 50 } })],
    controllers: [WebhookController],
    providers: [{ provide: OrderEvents, useValue: events }],
  }).compile();
  const app = module.createNestApplication({ logger: false, rawBody: true });
  cleanUp(() => app.close());

  await app.listen(0, '127.0.0.1');
  url = await app.getUrl();
  locks = app.get(LockTestControl);
});

it('responds with 503 while Redis is down', async () => {
  locks.fail();

  expect(await deliver(url, PAID)).toBe(503);
  expect(handled).toEqual([]);
  locks.recover();
});

it('handles the retry of an event that has failed', async () => {
  jest.spyOn(events, 'handleOnce').mockRejectedValueOnce(new Error('the database is down'));

  expect(await deliver(url, PAID)).toBe(500);
  expect(await deliver(url, PAID)).toBe(200);
  expect(handled).toEqual(['paid']);
});

it('rejects a wrong signature without waiting for the lock', async () => {
  locks.busy('order:7');

  expect(await deliver(url, PAID, 'wrong')).toBe(403);
});

it('responds with 400 to an event without an order', async () => {
  expect(await deliver(url, { id: 'ping' })).toBe(400);
});
