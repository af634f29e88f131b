import { beforeAll, expect, it } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { OrderController } from './order.controller.js';

const locks = Test.createTestingModule({ imports: [RedisLockTestingModule.forRoot()] }).compile();
beforeAll(() => locks);

it('charges an order once', async () => {
  const orders = new OrderController();
  const id = Date.now();

  const [first, second] = await Promise.all([orders.pay(id), orders.pay(id)]);

  expect([first.charged, second.charged]).toEqual([true, false]);
});
