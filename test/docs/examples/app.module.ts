import { Module } from '@nestjs/common';
import { RedisLockModule } from 'nestjs-redis-lock';
import { OrderController } from './order.controller.js';

@Module({
  imports: [RedisLockModule.forRoot({ connection: 'redis://localhost:6379' })],
  controllers: [OrderController],
})
export class AppModule {}
