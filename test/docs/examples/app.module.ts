import { setTimeout as sleep } from 'node:timers/promises';
import { Controller, Module, Param, ParseIntPipe, Post } from '@nestjs/common';
import { RedisLockModule, WithLock } from 'nestjs-redis-lock';

const paid = new Set<number>(); // stands in for a column in your database

@Controller('orders')
export class OrderController {
  @Post(':id/payment')
  @WithLock('order:{0}') // {0} is the first argument: one call per order at a time, across all processes
  async pay(@Param('id', ParseIntPipe) id: number) {
    if (paid.has(id)) return { order: id, charged: false };
    await sleep(2_000); // the payment provider takes its time
    paid.add(id);
    return { order: id, charged: true };
  }
}

@Module({
  imports: [RedisLockModule.forRoot({ connection: 'redis://localhost:6379' })],
  controllers: [OrderController],
})
export class AppModule {}
