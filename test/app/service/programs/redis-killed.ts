import { once } from 'node:events';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { warmUp } from '../../../support/warm-up.js';

type Work = (locks: RedisLockService, untilDown: () => Promise<void>) => Promise<unknown>;

/** The calls that are under way when Redis is killed, all at the same time. Each returns its outcome. */
const WORK: Record<string, Work> = {
  idle: async (_, untilDown) => untilDown(),
  acquire: async (locks, untilDown) => {
    const held = await locks.acquire('held');
    await (await locks.tryAcquire('free'))?.release();
    // On a busy machine, these waits may time out before Redis is killed.
    const waiting = Promise.allSettled([locks.acquire('held', { wait: 400 }), locks.acquire('held', { wait: 400 })]);
    await untilDown();
    void held;
    return (await waiting).map(({ status }) => status);
  },
  renew: async (locks, untilDown) => {
    // A shorter lease could end on a busy machine while Redis still runs.
    const lock = await locks.acquire('renewed', { ttl: 3_000 });
    await untilDown();
    if (!lock.signal.aborted) await once(lock.signal, 'abort');
    return lock.signal.reason.reason;
  },
  extend: async (locks, untilDown) => {
    const lock = await locks.acquire('extended');
    await untilDown();
    return lock.extend().catch((error: Error) => error.name);
  },
  release: async (locks, untilDown) => {
    const lock = await locks.acquire('released');
    await untilDown();
    const release = () => lock.release().catch((error: Error) => error.name);
    return Promise.all([release(), release()]);
  },
  'with-lock': async (locks, untilDown) => locks.withLock('used', () => untilDown().then(() => 'result')),
  'with-lock, sent': async (locks, untilDown) =>
    locks.withLock('sent', { release: 'sent' }, () => untilDown().then(() => 'result')),
  dispose: async (locks, untilDown) => {
    const lock = await locks.acquire('disposed');
    await untilDown();
    await lock[Symbol.asyncDispose]();
    return 'disposed';
  },
  operator: async (locks, untilDown) => {
    await untilDown();
    const ask = (question: Promise<unknown>) => question.catch((error: Error) => error.name);
    return Promise.all([ask(locks.inspect('a')), ask(locks.forceRelease('a'))]);
  },
};

for (const event of ['unhandledRejection', 'uncaughtException', 'warning'])
  process.on(event, (what) => console.log(`${event}:`, what));
process.on('exit', (code) => console.log('exit code', code));

const module = {
  module: class RootModule {},
  imports: [RedisLockModule.forRoot({ connection: process.env.REDIS_URL ?? '', shutdownGrace: 0 })],
};
const app = await NestFactory.createApplicationContext(module, { logger: false });
const locks = app.get(RedisLockService);
await warmUp(locks);
const isDown = new Promise<void>((resolve) => process.on('SIGUSR2', () => resolve()));
let waiting = 0;
const untilDown = (): Promise<void> => {
  waiting += 1;
  if (waiting === Object.keys(WORK).length) console.log('ready');
  return isDown;
};
const works = Object.entries(WORK).map(async ([name, work]) => [name, await work(locks, untilDown)]);
console.log(JSON.stringify(Object.fromEntries(await Promise.all(works))));
// Give late errors time to appear.
await new Promise((resolve) => setTimeout(resolve, 300));
await app.close();
console.log('closed');
