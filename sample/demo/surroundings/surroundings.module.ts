import { Global, Module } from '@nestjs/common';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import { LocalGuard } from '../local.guard.js';
import { LockWatch } from './lock-watch.js';
import { StageLink } from './stage-link.js';

/** What the demo adds to a process of the shop: the dashboard, and the link to the page. */
@Global()
@Module({
  imports: [RedisLockDashboardModule.forRoot({ guards: [LocalGuard], allowForceRelease: true, allowJobControl: true })],
  providers: [StageLink, LockWatch],
  exports: [StageLink],
})
export class SurroundingsModule {}
