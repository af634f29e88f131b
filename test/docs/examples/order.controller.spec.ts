import { expect, it } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { OrderController } from './order.controller.js';

it('charges an order once, although it is paid twice at the same time', async () => {
  const module = await Test.createTestingModule({
    imports: [RedisLockTestingModule.forRoot()],
    controllers: [OrderController],
  }).compile();
  const orders = module.get(OrderController);
  const id = Date.now(); // a new order in each run

  const [first, second] = await Promise.all([orders.pay(id), orders.pay(id)]);

  expect(first.charged).toBe(true);
  expect(second.charged).toBe(false);
  await module.close();
});
