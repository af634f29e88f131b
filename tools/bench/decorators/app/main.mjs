// An app of one contestant. It ends with the process that runs the checks.
import 'reflect-metadata';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ScheduleModule } from '@nestjs/schedule';
import { controllersOf } from './handlers.mjs';
import { calledJob, cronJobs } from './jobs.mjs';
import { report } from './stage.mjs';

const [name, url, milliseconds, hasCronJobs] = process.argv.slice(2);
const wait = Number(milliseconds);
process.on('disconnect', () => process.exit());

/** Errors are reported with the part of Nest that has logged them. */
const silent = () => undefined;
const logger = {
  log: silent,
  warn: silent,
  fatal: silent,
  error: (...args) => report({ event: 'error', name: args.at(-1) }),
};

const contestant = await import(`../contestants/${name}.mjs`);
const Job = calledJob(contestant, wait);

class AppModule {}
Module({
  imports: [
    ...(await contestant.imports({ url, wait })),
    ...(hasCronJobs === 'true' ? [ScheduleModule.forRoot()] : []),
  ],
  controllers: controllersOf(contestant, wait),
  providers: [Job, ...(hasCronJobs === 'true' ? cronJobs(contestant) : [])],
})(AppModule);

const app = await NestFactory.create(AppModule, { logger });
app.enableShutdownHooks();
await app.listen(0, '127.0.0.1');

process.on('message', ({ callJob }) => callJob && app.get(Job).handle().catch(silent));
report({ event: 'listening', port: app.getHttpServer().address().port });
