import { Module } from '@nestjs/common';
import { RedisLockModule } from 'nestjs-redis-lock';
import { AppController } from './app.controller.js';
import { AppService } from './app.service.js';
import { OrderController } from './order.controller.js';

@Module({
  imports: [RedisLockModule.forRoot({ connection: 'redis://localhost:6379' })],
  controllers: [AppController, OrderController],
  providers: [AppService],
})
export class AppModule {}
