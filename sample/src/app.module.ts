import { Module } from '@nestjs/common';
import { ScheduleModule } from '@nestjs/schedule';
import { RedisLockModule } from 'nestjs-redis-lock';
import { REDIS_URL } from './redis-url.js';
import { ShopModule } from './shop/shop.module.js';

@Module({
  imports: [RedisLockModule.forRoot({ connection: REDIS_URL }), ScheduleModule.forRoot(), ShopModule],
})
export class AppModule {}
