// One replica of an app with a daily export, the manual's admin route, and the dashboard. SIGUSR2 fires the job's tick
// for the time in LAST_NIGHT. That run fails with a full disk.
import 'reflect-metadata';
import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Cron, ScheduleModule, SchedulerRegistry } from '@nestjs/schedule';
import { CurrentRun, OnOneReplica, RedisLockModule, RedisLockService, type RunningJob } from 'nestjs-redis-lock';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import { ExportController } from '../../sample/recipes/nightly-job/export.controller.js';

const LAST_NIGHT = new Date(process.env.LAST_NIGHT ?? '');
/** The job is only due on the date of `LAST_NIGHT`, so it does not fire by itself during the test. */
const PATTERN = `0 22 ${LAST_NIGHT.getUTCDate()} ${LAST_NIGHT.getUTCMonth() + 1} *`;

@Injectable()
class DailyExport {
  @Cron(PATTERN, { name: 'export', timeZone: 'UTC' })
  @OnOneReplica('daily-export', { catchUp: '2d', recordErrorMessage: true })
  async run(@CurrentRun() { due, trigger }: RunningJob): Promise<void> {
    console.log(`exports ${due.toISOString()}`);
    if (trigger !== 'hand') throw new RangeError('<b>The disk</b> is full.');
  }
}

@Module({
  imports: [
    ScheduleModule.forRoot(),
    RedisLockModule.forRoot({ connection: process.env.REDIS_URL ?? '', commandTimeout: '30s' }),
    RedisLockDashboardModule.forRoot({ guards: [{ canActivate: () => true }], allowForceRelease: true }),
  ],
  controllers: [ExportController],
  providers: [DailyExport],
})
class AppModule {}

const app = await NestFactory.create(AppModule, { logger: false });
await app.listen(0, '127.0.0.1');

const locks = app.get(RedisLockService);
for (const order of [1, 2, 3]) await locks.acquire(`order:${process.pid}:${order}`, { renew: false, ttl: '1h' });

process.on('SIGUSR2', () => {
  const cronJob = app.get(SchedulerRegistry).getCronJob('export');
  cronJob.lastExecution = LAST_NIGHT;
  cronJob.waitForCompletion = true;
  void cronJob.fireOnTick().then(() => console.log('has fired'));
});
console.log(`listens at ${await app.getUrl()}`);
