// An app with daily jobs, none of which is due during the run.
import { NestFactory } from '@nestjs/core';
import { CronJob } from 'cron';
import { answer } from '../worker-process.mjs';

const [build, connection, jobs] = process.argv.slice(2);
const { RedisLockModule, RedisLockService } = await import(build);

const root = { module: class AppModule {}, imports: [RedisLockModule.forRoot({ connection })] };
const locks = (await NestFactory.createApplicationContext(root, { logger: false })).get(RedisLockService);

const cronTime = `0 ${(new Date().getUTCHours() + 12) % 24} * * *`;
for (let job = 0; job < Number(jobs); job += 1) {
  locks.addJob(`report:${job}`, CronJob.from({ cronTime, timeZone: 'UTC', onTick() {} }), {}, () => {});
}

answer({
  cpu: () => process.cpuUsage(),
  memory() {
    const rss = process.memoryUsage.rss();
    globalThis.gc();
    return { rss, heap: process.memoryUsage().heapUsed };
  },
});
