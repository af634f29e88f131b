import { Module, type DynamicModule } from '@nestjs/common';
import { ScheduleModule } from '@nestjs/schedule';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import { LocalGuard } from './local.guard.js';
import { lockModule } from './lock-module.js';
import type { ShopSetting } from './shop-setting.js';
import { ShopModule } from './shop/shop.module.js';
import { SurroundingsModule } from './surroundings/surroundings.module.js';

/** One process of the shop. */
@Module({ imports: [ScheduleModule.forRoot(), ShopModule] })
export class AppModule {
  static for(setting: ShopSetting): DynamicModule {
    const locks = lockModule(setting.redisUrl, {
      metadata: setting.name, // The dashboard shows it next to the lock.
      ttl: 3_000, // How long the others wait after a holder has died. The default is 30 s.
      wait: 90_000, // Longer than the slow buyer takes. The default is 10 s.
      backendWait: 30_000, // Buyers also wait while Redis is down. The default is 2 s.
    });
    const dashboard = RedisLockDashboardModule.forRoot({ guards: [LocalGuard], allowForceRelease: true });
    return { module: AppModule, imports: [locks, dashboard, SurroundingsModule.for(setting)] };
  }
}
