// Counts the commands that a real Redis runs, including those inside scripts, and the searches of `cron`.
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { INestApplicationContext } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { install, type Clock } from '@sinonjs/fake-timers';
import { CronJob } from 'cron';
import { Redis } from 'ioredis';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { commandCounts, resetCommandCounts } from '../../../support/command-stats.js';
import { sendCommand } from '../../../support/send-command.js';
import type { Observation } from '../record-format.js';

const SECOND = 1_000;
const HOUR = 3_600 * SECOND;

/** The counting itself sends these, and so does ioredis when it connects. They differ between versions of Redis. */
const NOT_COUNTED = /^(?:hello|client|info|config|quit)\b/u;

/** Each scene prepares its apps, and returns the part that is counted. */
const SCENES: Record<string, (world: World) => Promise<() => Promise<unknown>>> = {
  'a free lock': async (world) => {
    const locks = await world.startApp();
    return warmedUp((key) => locks.withLock(key, () => undefined));
  },

  'a holder and its waiter': async (world) => {
    const [holder, waiter] = [await world.startApp(), await world.startApp()];
    return warmedUp(async (key) => {
      const lock = await holder.acquire(key, { ttl: HOUR });
      const waiting = waiter.withLock(key, () => undefined, { wait: HOUR });
      await world.untilQuiet();
      await lock.release();
      await waiting;
    });
  },

  'a tick': async (world) => {
    const locks = await world.startApp();
    await locks.runOnce('first', { due: new Date() }, () => undefined);

    let runs = 0;
    locks.addJob('report', dailyJob(Date.now() + 15 * SECOND), {}, () => void (runs += 1));
    await world.pass(10 * SECOND);

    return async () => {
      await world.pass(10 * SECOND);
      if (runs !== 1) throw new Error(`The tick ran ${runs} times.`);
    };
  },

  'an idle hour with 1 job': (world) => idleHour(world, 1),
  'an idle hour with 1000 jobs': (world) => idleHour(world, 1_000),
};

/** The first use connects, loads the scripts and checks the permissions. */
async function warmedUp(use: (key: string) => Promise<unknown>): Promise<() => Promise<unknown>> {
  await use('first');
  return () => use('second');
}

async function idleHour(world: World, jobs: number): Promise<() => Promise<unknown>> {
  const locks = await world.startApp();
  for (let job = 0; job < jobs; job += 1) locks.addJob(`report:${job}`, dailyJob(Date.now() + 12 * HOUR), {}, () => {});

  await world.pass(10 * SECOND);
  return () => world.pass(HOUR);
}

function dailyJob(firstTick: number): CronJob {
  const at = new Date(firstTick);
  const cronTime = `${at.getUTCSeconds()} ${at.getUTCMinutes()} ${at.getUTCHours()} * * *`;
  return CronJob.from({ cronTime, timeZone: 'UTC', onTick: () => {} });
}

/** Call this last, and with a server of its own. It empties that server, and changes ioredis and `Math.random()`. */
export async function observeCost(redisUrl: string): Promise<Observation[]> {
  // Intervals have a random jitter.
  Math.random = () => 0.5;
  const pending = trackPending();

  const observations: Observation[] = [];
  for (const [name, prepare] of Object.entries(SCENES)) {
    await sendCommand(redisUrl, 'FLUSHALL');
    const world = new World(redisUrl, pending);
    const count = await world.countCommands(await prepare(world));
    observations.push({ fact: 'commands', at: [name], value: String(count) });
    await world.close();
  }

  const searches = await countSearches(new World(redisUrl, pending));
  return [{ fact: 'searches by cron', at: ['an idle hour'], value: String(searches) }, ...observations];
}

/** A search for the next tick takes milliseconds of CPU time. Jobs with one pattern share it, so this has its own. */
async function countSearches(world: World): Promise<number> {
  const job = dailyJob(Date.now() + 6 * HOUR);
  const search = job.cronTime.getNextDateFrom.bind(job.cronTime);
  let searches = 0;
  job.cronTime.getNextDateFrom = (...args) => {
    searches += 1;
    return search(...args);
  };

  (await world.startApp()).addJob('searched', job, {}, () => {});
  await world.pass(10 * SECOND);
  const atStart = searches;
  await world.pass(HOUR);
  await world.close();
  return searches - atStart;
}

/** Returns a set that always has the unanswered commands and the unfinished connections of all clients. */
function trackPending(): ReadonlySet<Promise<unknown>> {
  const pending = new Set<Promise<unknown>>();
  for (const name of ['sendCommand', 'connect'] as const) {
    const original = Redis.prototype[name];
    Redis.prototype[name] = function (this: Redis, ...args: unknown[]): any {
      const reply = Reflect.apply(original, this, args);
      const settled: Promise<unknown> = Promise.allSettled([reply]).then(() => pending.delete(settled));
      pending.add(settled);
      return reply;
    };
  }
  return pending;
}

/** Apps on a fake clock, which stands still while they wait for Redis. So a slow machine gets the same counts. */
class World {
  readonly #apps: INestApplicationContext[] = [];
  readonly #clock: Clock = install({
    now: Math.floor(Date.now() / SECOND) * SECOND,
    toFake: ['Date', 'performance', 'setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'],
    shouldClearNativeTimers: true,
  });

  constructor(
    private readonly redisUrl: string,
    private readonly pending: ReadonlySet<Promise<unknown>>,
  ) {}

  async startApp(): Promise<RedisLockService> {
    const root = { module: class App {}, imports: [RedisLockModule.forRoot({ connection: this.redisUrl })] };
    // Without `snapshot`, Nest tells modules apart by `Math.random()`, which is constant here.
    const app = await NestFactory.createApplicationContext(root, {
      logger: false,
      abortOnError: false,
      snapshot: true,
    });
    this.#apps.push(app);
    return app.get(RedisLockService);
  }

  async countCommands(work: () => Promise<unknown>): Promise<number> {
    await this.untilQuiet();
    await resetCommandCounts(this.redisUrl);
    await work();
    await this.untilQuiet();

    const counts = Object.entries(await commandCounts(this.redisUrl));
    return counts.reduce((sum, [name, count]) => (NOT_COUNTED.test(name) ? sum : sum + count), 0);
  }

  async pass(duration: number): Promise<void> {
    const end = Date.now() + duration;
    setTimeout(() => undefined, duration);

    await this.untilQuiet();
    while (Date.now() < end) {
      this.#clock.next();
      await this.untilQuiet();
    }
  }

  /** A reply may cause the next command at the end of its turn. */
  async untilQuiet(): Promise<void> {
    do {
      await Promise.all(this.pending);
      await nextTurn();
      await nextTurn();
    } while (this.pending.size > 0);
  }

  async close(): Promise<void> {
    await Promise.all(this.#apps.map((app) => app.close()));
    this.#clock.uninstall();
  }
}
