import { Global, Module, type MiddlewareConsumer, type NestModule } from '@nestjs/common';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import { ShopController } from '../../src/shop/shop.controller.js';
import { LocalGuard } from '../local.guard.js';
import { rememberBuyer } from './current-buyer.js';
import { LockWatch } from './lock-watch.js';
import { StageLink } from './stage-link.js';
import { StagedPrinter } from './staged-printer.js';

/** What the demo adds to a process of the shop: the dashboard, and the link to the page. */
@Global()
@Module({
  imports: [RedisLockDashboardModule.forRoot({ guards: [LocalGuard], allowForceRelease: true, allowJobControl: true })],
  providers: [StageLink, StagedPrinter, LockWatch],
  exports: [StageLink, StagedPrinter],
})
export class SurroundingsModule implements NestModule {
  configure(consumer: MiddlewareConsumer): void {
    consumer.apply(rememberBuyer).forRoutes(ShopController);
  }
}
