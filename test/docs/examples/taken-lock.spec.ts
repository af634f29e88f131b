import { expect, it } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { LockNotAcquiredError } from 'nestjs-redis-lock';
import { LockTestControl, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { OrderController } from './order.controller.js';

it('rejects a payment while another process holds the order lock', async () => {
  const module = await Test.createTestingModule({
    imports: [RedisLockTestingModule.forRoot({ defaults: { wait: 100 } })],
    controllers: [OrderController],
  }).compile();

  module.get(LockTestControl).busy('order:9');

  await expect(module.get(OrderController).pay(9)).rejects.toThrow(LockNotAcquiredError);
  await module.close();
});
