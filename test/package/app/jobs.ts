// Jobs on three replicas: each tick runs once, and a tick that all replicas have missed runs when they start again.
import 'reflect-metadata';
import * as assert from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { type DynamicModule, type INestApplicationContext, Injectable, Module, type Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Cron, ScheduleModule } from '@nestjs/schedule';
import { Redis } from 'ioredis';
import { OnOneReplica, RedisLockModule, RedisLockService } from 'nestjs-redis-lock';

const REPLICAS = 3;
const EVERY_SECOND = ['named', 'unnamed'];
const DAILY = ['named daily', 'unnamed daily'];
/** Only shows that something hangs. */
const TIMEOUT_MS = 120_000;
const DAY_MS = 86_400_000;

interface Parts {
  readonly scheduler: DynamicModule;
  readonly locks: DynamicModule;
  readonly jobs: Type;
}

function moduleOf(imports: (Type | DynamicModule)[], providers: Type[] = []): Type {
  @Module({ imports, providers })
  class SomeModule {}
  return SomeModule;
}

/** The scheduler starts its jobs in a hook. The order of hooks depends on the modules, and on the version of Nest. */
const LAYOUTS: Record<string, (parts: Parts) => Type> = {
  'scheduler first': ({ scheduler, locks, jobs }) => moduleOf([scheduler, locks], [jobs]),
  'scheduler last': ({ scheduler, locks, jobs }) => moduleOf([locks, moduleOf([], [jobs]), scheduler]),
  'scheduler nested': ({ scheduler, locks, jobs }) => moduleOf([locks, moduleOf([moduleOf([scheduler])])], [jobs]),
  'locks nested': ({ scheduler, locks, jobs }) => moduleOf([moduleOf([moduleOf([locks], [jobs])]), scheduler]),
};

/** The replicas of one app, and the ticks that they have run. */
class InstalledFleet {
  readonly #runs: { readonly job: string; readonly due: number | undefined }[] = [];
  #apps: INestApplicationContext[] = [];
  /** The last tick of the daily jobs. It was due before the first start, so none comes while the check runs. */
  readonly due = Math.floor(Date.now() / 1_000) * 1_000 - 600_000;

  constructor(private readonly layout: string) {}

  get #keyPrefix(): string {
    return `jobs-${process.pid}-${this.layout.replace(' ', '-')}-${this.due}:`;
  }

  ticksOf(name: string): (number | undefined)[] {
    return this.#runs.filter(({ job }) => job === name).map(({ due }) => due);
  }

  async start(): Promise<void> {
    const options = { logger: ['error' as const, 'warn' as const], abortOnError: false };
    const start = (): Promise<INestApplicationContext> => NestFactory.createApplicationContext(this.#root(), options);
    this.#apps = await Promise.all(Array.from({ length: REPLICAS }, start));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#apps.map((app) => app.close()));
  }

  async untilRuns(names: readonly string[], count: number): Promise<void> {
    for (const name of names)
      await this.#until(`"${name}" has run ${count} times`, () => this.ticksOf(name).length >= count);
  }

  /** Stops the replicas, and sets the records of the daily jobs back by a day, as if they had stopped before `due`. */
  async stopYesterday(): Promise<void> {
    const redis = new Redis(process.env.REDIS_URL ?? '');
    const recordKeys = (): Promise<string[]> => redis.keys(`*}${this.#keyPrefix}* daily\u001fjob`);
    await this.#until('the daily jobs have records', async () => (await recordKeys()).length === DAILY.length);
    await this.stop();

    const tomorrow = `"next":${this.due + DAY_MS}`;
    for (const key of await recordKeys()) {
      const record = String(await redis.get(key));
      assert.ok(record.includes(tomorrow), `${this.layout}: ${record} lacks ${tomorrow}`);
      await redis.set(key, record.replace(tomorrow, `"next":${this.due}`), 'KEEPTTL');
    }
    await redis.quit();
  }

  async #until(what: string, isTrue: () => boolean | Promise<boolean>): Promise<void> {
    const deadline = Date.now() + TIMEOUT_MS;
    while (!(await isTrue())) {
      assert.ok(Date.now() < deadline, `${this.layout}: timed out before ${what}`);
      await sleep(20);
    }
  }

  #root(): Type {
    const runs = this.#runs;
    const date = new Date(this.due);
    const daily = `${date.getUTCSeconds()} ${date.getUTCMinutes()} ${date.getUTCHours()} * * *`;

    @Injectable()
    class Jobs {
      constructor(private readonly locks: RedisLockService) {}

      @Cron('* * * * * *', { name: 'named' })
      @OnOneReplica('named')
      async named(): Promise<void> {
        await this.note('named');
      }

      @Cron('* * * * * *')
      @OnOneReplica('unnamed')
      async unnamed(): Promise<void> {
        await this.note('unnamed');
      }

      @Cron(daily, { name: 'named daily', timeZone: 'UTC' })
      @OnOneReplica('named daily', { catchUp: 3_600_000 })
      async namedDaily(): Promise<void> {
        await this.note('named daily');
      }

      @Cron(daily, { timeZone: 'UTC' })
      @OnOneReplica('unnamed daily', { catchUp: 3_600_000 })
      async unnamedDaily(): Promise<void> {
        await this.note('unnamed daily');
      }

      private async note(job: string): Promise<void> {
        runs.push({ job, due: (await this.locks.lastRun(job))?.due });
      }
    }

    const locks = RedisLockModule.forRoot({
      connection: process.env.REDIS_URL ?? '',
      keyPrefix: this.#keyPrefix,
      // On a busy machine, it may take longer than the default to connect, and to get a reply.
      commandTimeout: 10_000,
      defaults: { backendWait: 60_000 },
    });
    return LAYOUTS[this.layout]?.({ scheduler: ScheduleModule.forRoot(), locks, jobs: Jobs }) as Type;
  }
}

async function check(layout: string): Promise<void> {
  const fleet = new InstalledFleet(layout);
  await fleet.start();
  await fleet.untilRuns(EVERY_SECOND, 2);
  await fleet.stopYesterday();

  await fleet.start();
  await fleet.untilRuns(DAILY, 1);
  await fleet.untilRuns(EVERY_SECOND, fleet.ticksOf('named').length + 2);
  await fleet.stop();

  for (const name of DAILY) assert.deepStrictEqual(fleet.ticksOf(name), [fleet.due], `${layout}: "${name}"`);
  for (const name of EVERY_SECOND) {
    // If a tick were mistaken for a manual call, each replica would run it, and `due` would not be a whole second.
    const ticks = fleet.ticksOf(name);
    const wholeSeconds = new Set(ticks.filter((due) => Number(due) % 1_000 === 0));
    assert.strictEqual(wholeSeconds.size, ticks.length, `${layout}: "${name}" has run for ${ticks.join(', ')}`);
  }
}

// Fails on an early exit. This needs a listener, because other programs in the same bundle also set the exit code.
const failOnEarlyExit = (): void => {
  process.exitCode = 1;
};
process.once('exit', failOnEarlyExit);
void Promise.all(Object.keys(LAYOUTS).map(check)).then(() => process.off('exit', failOnEarlyExit));
