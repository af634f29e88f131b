// An app with all recipes. It has the module's default options, except for a `shutdownGrace` that the spec passes.
import { AsyncLocalStorage } from 'node:async_hooks';
import { randomUUID } from 'node:crypto';
import { subscribe } from 'node:diagnostics_channel';
import type { IncomingMessage } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { BullModule } from '@nestjs/bullmq';
import { Controller, Param, Post, type INestApplication } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ScheduleModule } from '@nestjs/schedule';
import { Redis } from 'ioredis';
import { RedisLockModule, RedisLockService, type LockLostMessage } from 'nestjs-redis-lock';
import { Pool } from 'pg';
import { Journal } from './journal.js';
import type { Row, World } from './row.js';
import { ROWS } from './rows/all.js';

const WORK_MS = 30;
/** How long a paused BullMQ job keeps running after SIGTERM. This exceeds the spec's short `shutdownGrace`. */
const QUEUE_WORK_AFTER_SIGTERM_MS = 1_500;

const { REDIS_URL = '', QUEUE_URL = '', POSTGRES_URL, JOURNAL = '', SHUTDOWN_GRACE } = process.env;
const journal = new Journal(JOURNAL);
const db = new Pool({ connectionString: POSTGRES_URL, max: 30 });
const tasks = new AsyncLocalStorage<number>();
const task = (): number => tasks.getStore() ?? NaN;
const locks = (): RedisLockService => app.get(RedisLockService);

// The spec pauses work with a signal, which still arrives after the HTTP server has closed. Nest ignores SIGURG.
let isPaused = false;
process.on('SIGURG', () => {
  isPaused = !isPaused;
  console.log(isPaused ? '<paused>' : '<resumed>');
});
let queuesResumeAt = Infinity;
process.once('SIGTERM', () => (queuesResumeAt = performance.now() + QUEUE_WORK_AFTER_SIGTERM_MS));
subscribe('nestjs-redis-lock:lost', (message) => console.log(`<lost: ${(message as LockLostMessage).reason}>`));

function workOf(row: string, staysPaused: () => boolean): World['work'] {
  return async ({ id = String(task()), resource = row } = {}, signal) => {
    const runId = randomUUID();
    const lock = locks().current();
    journal.add({ type: 'begin', row, runId, work: { id, resource }, isPaused });

    const pauses = isPaused;
    do await sleep(WORK_MS);
    while (pauses && staysPaused() && !signal?.aborted);

    const hasLostLock = lock?.signal.aborted ?? false;
    journal.add({ type: 'end', runId, outcome: signal?.aborted ? 'aborted' : 'done', hasLostLock });
    signal?.throwIfAborted();
  };
}

function worldOf({ name }: Row): World {
  const work = workOf(name, () => isPaused);
  const queueWork = workOf(name, () => isPaused && performance.now() < queuesResumeAt);
  return { db, app: () => app, locks, task, work, queueWork };
}

@Controller('calls')
class CallController {
  @Post(':name')
  async call(@Param('name') name: string): Promise<object> {
    const row = ROWS.find((candidate) => candidate.name === name)!;
    return { result: await row.call!(task(), worldOf(row)) };
  }
}

const clients = [
  { provide: Pool, useValue: db },
  { provide: Redis, useValue: new Redis(REDIS_URL).on('error', () => undefined) },
];
const imports = [
  RedisLockModule.forRoot({ connection: REDIS_URL, shutdownGrace: SHUTDOWN_GRACE }),
  BullModule.forRoot({ connection: { url: QUEUE_URL } }),
  ScheduleModule.forRoot(),
  { module: class ClientModule {}, global: true, providers: clients, exports: clients },
  ...ROWS.map((row) => ({ module: class RecipeModule {}, ...row.module(worldOf(row)) })),
];
const app: INestApplication = await NestFactory.create(
  { module: class AppModule {}, imports, controllers: [CallController] },
  { logger: ['error'], rawBody: true },
);
app.use((request: IncomingMessage & { user?: object }, _: unknown, next: () => void) => {
  request.user = { id: request.headers['x-user'] };
  tasks.run(Number(request.headers['x-task']), next);
});
app.enableShutdownHooks();
await app.listen(0, '127.0.0.1');
console.log(`<listening: ${await app.getUrl()}>`);
