import { existsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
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

async function chargeUnlessPaid(order: number) {
  if (isPaid(order)) return { order, charged: false };
  await sleep(1_000); // the payment provider takes its time
  markAsPaid(order);
  return { order, charged: true };
}

// Temporary files stand in for your database, which all processes share.
export const isPaid = (order: number) => existsSync(`${tmpdir()}/paid-order-${order}`);
const markAsPaid = (order: number) => writeFileSync(`${tmpdir()}/paid-order-${order}`, '');
