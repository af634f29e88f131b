import { Module } from '@nestjs/common';
import { ScheduleModule } from '@nestjs/schedule';
import { RedisLockModule } from 'nestjs-redis-lock';
import { SHOP_NAME } from './shop/shop-name.js';
import { ShopModule } from './shop/shop.module.js';

@Module({
  imports: [
    RedisLockModule.forRoot({
      connection: process.env.REDIS_URL ?? 'redis://localhost:6379',
      // These suit the faults of the demo. In your own app, start without `defaults`.
      defaults: {
        metadata: SHOP_NAME, // The dashboard shows it next to the lock.
        ttl: '3s', // How long the others wait after a holder has died. The default is 30 s.
        wait: '90s', // How long a buyer waits for the lock. The default is 10 s.
        backendWait: '30s', // How long a buyer waits while Redis is down. The default is 2 s.
      },
    }),
    ScheduleModule.forRoot(),
    ShopModule,
  ],
})
export class AppModule {}
