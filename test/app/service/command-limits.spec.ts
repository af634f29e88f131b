// Upper limits for the commands that Redis runs, including those inside scripts. Each limit is the measured count, so
// one more command fails. Lower a limit when you save a command.
//
// The apps run on a fake clock that stops while they wait for Redis, so no count depends on the machine's speed.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { NestFactory } from '@nestjs/core';
import { beforeEach, expect, it, jest } from '@jest/globals';
import { CronJob } from 'cron';
import { Redis } from 'ioredis';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { cleanUp } from '../../support/clean-up.js';
import { commandCounts, resetCommandCounts } from '../../support/command-stats.js';
import { startRedis } from '../../support/redis-server.js';
import { closeLater, RootModule } from '../../support/root-module.js';

const SECOND = 1_000;
const HOUR = 3_600 * SECOND;

/** The counter sends these commands, or ioredis when it connects. Their number varies with the Redis version. */
const NOT_COUNTED = /^(?:hello|client|info|config|quit)\b/u;

let url: string;
/** Returns the promises of all connections and commands that were begun since its last call. */
let takeRequests: () => unknown[];

beforeEach(async () => {
  ({ url } = await startRedis());
  const now = Math.floor(Date.now() / SECOND) * SECOND;
  jest.useFakeTimers({ now, doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate', 'clearImmediate'] });
  // Intervals have a random jitter.
  jest.spyOn(Math, 'random').mockReturnValue(0.5);
  const spies = [jest.spyOn(Redis.prototype, 'connect'), jest.spyOn(Redis.prototype, 'sendCommand')];
  takeRequests = () => spies.flatMap(({ mock }) => mock.results.splice(0).map(({ value }) => value));
  cleanUp(() => jest.useRealTimers().restoreAllMocks());
});

async function startApp(): Promise<RedisLockService> {
  const root = { module: RootModule, imports: [RedisLockModule.forRoot({ connection: url })] };
  // Without `snapshot`, Nest tells modules apart by `Math.random()`.
  const app = await NestFactory.createApplicationContext(root, { logger: false, abortOnError: false, snapshot: true });
  closeLater(app);
  return app.get(RedisLockService);
}

/** Waits until no command is in flight. The event loop turns catch commands that are sent after a reply. */
async function untilQuiet(): Promise<void> {
  let requests: unknown[] = [];
  do {
    await Promise.allSettled(requests);
    await nextTurn();
    await nextTurn();
    requests = takeRequests();
  } while (requests.length > 0);
}

async function pass(ms: number): Promise<void> {
  const end = Date.now() + ms;
  setTimeout(() => undefined, ms);
  await untilQuiet();
  while (Date.now() < end) {
    jest.advanceTimersToNextTimer();
    await untilQuiet();
  }
}

async function expectAtMost(limit: number, work: () => Promise<unknown>): Promise<void> {
  await untilQuiet();
  await resetCommandCounts(url);
  await work();
  await untilQuiet();

  const counts = Object.entries(await commandCounts(url)).filter(([name]) => !NOT_COUNTED.test(name));
  const total = counts.reduce((sum, [, count]) => sum + count, 0);
  expect(total).toBeGreaterThan(0);
  expect(total).toBeLessThanOrEqual(limit);
}

function dailyJob(firstTick: number): CronJob {
  const at = new Date(firstTick);
  const cronTime = `${at.getUTCSeconds()} ${at.getUTCMinutes()} ${at.getUTCHours()} * * *`;
  return CronJob.from({ cronTime, timeZone: 'UTC', onTick: () => {} });
}

// The first use of an app connects, loads the scripts and checks the permissions, so it is not counted.

it('a free lock takes 8 commands', async () => {
  const locks = await startApp();
  await locks.withLock('first', () => undefined);

  await expectAtMost(8, () => locks.withLock('second', () => undefined));
});

it('a holder and its waiter in another process take 49 commands', async () => {
  const [holder, waiter] = [await startApp(), await startApp()];
  const handOver = async (key: string): Promise<void> => {
    const lock = await holder.acquire(key, { ttl: HOUR });
    const waiting = waiter.withLock(key, { wait: HOUR }, () => undefined);
    await untilQuiet();
    await lock.release();
    await waiting;
  };
  await handOver('first');

  await expectAtMost(49, () => handOver('second'));
});

it('a tick takes 39 commands on the replica that runs it, and 12 on one that loses it', async () => {
  const [winner, loser] = [await startApp(), await startApp()];
  const options = { due: new Date(), minHold: HOUR };
  for (const locks of [winner, loser]) await locks.runOnce('first', options, () => undefined);
  const report = jest.fn();

  await expectAtMost(39, () => winner.runOnce('report', options, report));
  await expectAtMost(12, () => loser.runOnce('report', options, report));
  expect(report).toHaveBeenCalledTimes(1);
});

it('a scheduled job takes 41 commands in the ten seconds around its tick', async () => {
  const locks = await startApp();
  await locks.runOnce('first', { due: new Date() }, () => undefined);
  const report = jest.fn();
  locks.addJob('report', dailyJob(Date.now() + 15 * SECOND), {}, report);
  await pass(10 * SECOND);

  await expectAtMost(41, () => pass(10 * SECOND));
  expect(report).toHaveBeenCalledTimes(1);
});

// Even without jobs, a process keeps checking that its address leads to the same server.
it.each([
  [0, 320],
  [1, 384],
  [1_000, 29_124],
])('an idle hour with %i job(s) takes %i commands', async (jobs, limit) => {
  const locks = await startApp();
  await locks.withLock('first', () => undefined);
  for (let job = 0; job < jobs; job += 1) locks.addJob(`report:${job}`, dailyJob(Date.now() + 12 * HOUR), {}, () => {});
  await pass(10 * SECOND);

  await expectAtMost(limit, () => pass(HOUR));
});
