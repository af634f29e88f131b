// One replica of an app whose job is due every second, with a dashboard that controls jobs. The scheduled runs fail
// until SIGUSR2 arrives.
import 'reflect-metadata';
import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Cron, ScheduleModule, SchedulerRegistry } from '@nestjs/schedule';
import { CurrentRun, OnOneReplica, RedisLockModule, type RunningJob } from 'nestjs-redis-lock';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';

let isBroken = true;
process.on('SIGUSR2', () => (isBroken = false));

@Injectable()
class PriceImport {
  @Cron('* * * * * *', { name: 'prices', timeZone: 'UTC' })
  @OnOneReplica('prices')
  async run(@CurrentRun() { due, trigger }: RunningJob): Promise<void> {
    console.log(`runs ${due.toISOString()} by ${trigger}`);
    if (isBroken && trigger !== 'hand') throw new RangeError('The supplier is down.');
  }
}

@Module({
  imports: [
    ScheduleModule.forRoot(),
    RedisLockModule.forRoot({ connection: process.env.REDIS_URL ?? '', commandTimeout: '30s' }),
    RedisLockDashboardModule.forRoot({ guards: [{ canActivate: () => true }], allowJobControl: true }),
  ],
  providers: [PriceImport],
})
class AppModule {}

const app = await NestFactory.create(AppModule, { logger: false });
await app.listen(0, '127.0.0.1');

// Shows that the scheduler fires, whether the job runs or not.
const cronJob = app.get(SchedulerRegistry).getCronJob('prices');
cronJob.addCallback(() => console.log('is due'));
console.log(`listens at ${await app.getUrl()}`);
