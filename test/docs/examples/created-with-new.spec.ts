import { beforeAll, expect, it } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { OrderController } from './order.controller.js';

const locks = Test.createTestingModule({ imports: [RedisLockTestingModule.forRoot()] }).compile();
beforeAll(() => locks);

it('charges an order once', async () => {
  const orders = new OrderController();

  const [first, second] = await Promise.all([orders.pay(8), orders.pay(8)]);

  expect([first.charged, second.charged]).toEqual([true, false]);
});
