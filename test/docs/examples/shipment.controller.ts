import { Controller, Param, ParseIntPipe, Post } from '@nestjs/common';
import { lockKey, RedisLockService } from 'nestjs-redis-lock';
import { isPaid } from './order.controller.js';

@Controller('orders')
export class ShipmentController {
  constructor(private readonly locks: RedisLockService) {}

  @Post(':id/shipment')
  async ship(@Param('id', ParseIntPipe) id: number) {
    const shipped = await this.locks.withLock(lockKey`order:${id}`, () => shipIfPaid(id));
    return { order: id, shipped }; // the lock is free again
  }
}

async function shipIfPaid(order: number) {
  return isPaid(order); // a real app would order a parcel here
}
