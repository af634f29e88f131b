import { setTimeout as sleep } from 'node:timers/promises';
import { Controller, Param, ParseIntPipe, Post } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';

@Controller('orders')
export class OrderController {
  @Post(':id/payment')
  @WithLock('order:{0}') // {0} is the first argument: one call per order at a time
  async pay(@Param('id', ParseIntPipe) id: number) {
    await sleep(1_000); // your work: load the order, and charge it unless it is paid
    return { order: id, finishedAt: new Date() };
  }
}
