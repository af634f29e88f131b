import { setTimeout as sleep } from 'node:timers/promises';
import { Controller, Param, ParseIntPipe, Post } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';

@Controller('orders')
export class OrderController {
  @Post(':id/payment')
  @WithLock('order:{0}') // {0} is the first argument: one call per order at a time
  async pay(@Param('id', ParseIntPipe) id: number) {
    return chargeUnlessPaid(id);
  }
}

export const paid = new Set<number>(); // stands in for a column in your database

async function chargeUnlessPaid(order: number) {
  if (paid.has(order)) return { order, charged: false };
  await sleep(1_000); // the payment provider takes its time
  paid.add(order);
  return { order, charged: true };
}
