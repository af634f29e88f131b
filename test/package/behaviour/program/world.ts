// Apps on a real Redis and a fake clock.
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { INestApplicationContext } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { install, type Clock } from '@sinonjs/fake-timers';
import { CronJob } from 'cron';
import { Redis } from 'ioredis';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { commandCounts, resetCommandCounts } from '../../../support/command-stats.js';
import { sendCommand } from '../../../support/send-command.js';

export const SECOND = 1_000;
export const HOUR = 3_600 * SECOND;

/** Commands that the counter itself sends, or ioredis when it connects. Their number varies with the Redis version. */
const NOT_COUNTED = /^(?:hello|client|info|config|quit)\b/u;

export function dailyJob(firstTick: number): CronJob {
  const at = new Date(firstTick);
  const cronTime = `${at.getUTCSeconds()} ${at.getUTCMinutes()} ${at.getUTCHours()} * * *`;
  return CronJob.from({ cronTime, timeZone: 'UTC', onTick: () => {} });
}

export type NewWorld = () => Promise<World>;

/** Call this last, because it patches ioredis and `Math.random()` for good. Each new `World` flushes Redis. */
export function worldsOn(redisUrl: string): NewWorld {
  // Fix the random jitter of intervals, so that each run counts the same commands.
  Math.random = () => 0.5;
  const pending = trackPending();

  return async () => {
    await sendCommand(redisUrl, 'FLUSHALL');
    return new World(redisUrl, pending);
  };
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

/** Runs apps on a fake clock that stops while they wait for Redis, so command counts do not depend on machine speed. */
export class World {
  readonly #apps: INestApplicationContext[] = [];
  readonly #clock: Clock = install({
    now: Math.floor(Date.now() / SECOND) * SECOND,
    toFake: ['Date', 'performance', 'setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'],
    shouldClearNativeTimers: true,
  });

  constructor(
    readonly redisUrl: string,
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

  /** Waits until no command is in flight. The extra event loop turns catch commands that are sent after a reply. */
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
