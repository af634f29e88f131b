// Jobs on three replicas: each tick runs once, and a tick that all replicas have missed runs when they start again.
import 'reflect-metadata';
import * as assert from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { type DynamicModule, type INestApplicationContext, Injectable, Module, type Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Cron, ScheduleModule } from '@nestjs/schedule';
import { OnOneReplica, RedisLockModule, RedisLockService } from 'nestjs-redis-lock';

const REPLICAS = 3;
const EVERY_SECOND = ['named', 'unnamed'];
const DAILY = ['named daily', 'unnamed daily'];
/** Only shows that something hangs. */
const TIMEOUT_MS = 120_000;
/** How long before the tick of the daily jobs the first replicas start. */
const LEAD_MS = 8_000;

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

  constructor(
    private readonly layout: string,
    /** The tick of the daily jobs. */
    readonly due: number,
  ) {}

  ticksOf(name: string): (number | undefined)[] {
    return this.#runs.filter(({ job }) => job === name).map(({ due }) => due);
  }

  async start(): Promise<void> {
    const options = { logger: ['error' as const], abortOnError: false };
    const start = (): Promise<INestApplicationContext> => NestFactory.createApplicationContext(this.#root(), options);
    this.#apps = await Promise.all(Array.from({ length: REPLICAS }, start));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#apps.map((app) => app.close()));
  }

  async untilRuns(names: readonly string[], count: number): Promise<void> {
    const deadline = Date.now() + TIMEOUT_MS;
    for (const name of names) {
      while (this.ticksOf(name).length < count) {
        assert.ok(Date.now() < deadline, `${this.layout}: "${name}" has not run ${count} times`);
        await sleep(20);
      }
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
      keyPrefix: `jobs-${process.pid}-${this.layout.replace(' ', '-')}-${this.due}:`,
      // On a busy machine, it may take longer than the default to connect, and to get a reply.
      commandTimeout: 10_000,
      defaults: { backendWait: 60_000 },
    });
    return LAYOUTS[this.layout]?.({ scheduler: ScheduleModule.forRoot(), locks, jobs: Jobs }) as Type;
  }
}

/** Runs a fleet, and stops it before the tick of its daily jobs. */
async function stopBeforeTick(layout: string): Promise<InstalledFleet> {
  const fleet = new InstalledFleet(layout, Math.ceil((Date.now() + LEAD_MS) / 1_000) * 1_000);
  await fleet.start();
  await fleet.untilRuns(EVERY_SECOND, 2);
  await fleet.stop();
  assert.ok(Date.now() < fleet.due, `${layout}: the replicas have not run and stopped within ${LEAD_MS} ms`);
  return fleet;
}

async function check(layout: string): Promise<void> {
  const fleet = await stopBeforeTick(layout);
  while (Date.now() <= fleet.due) await sleep(20);

  await fleet.start();
  await fleet.untilRuns(DAILY, 1);
  await fleet.untilRuns(EVERY_SECOND, fleet.ticksOf('named').length + 2);
  await fleet.stop();

  for (const name of DAILY) assert.deepStrictEqual(fleet.ticksOf(name), [fleet.due], `${layout}: "${name}"`);
  for (const name of EVERY_SECOND) {
    // A tick that is taken for a call by hand runs on each replica, and is due at the time of the call.
    const ticks = fleet.ticksOf(name);
    const wholeSeconds = new Set(ticks.filter((due) => Number(due) % 1_000 === 0));
    assert.strictEqual(wholeSeconds.size, ticks.length, `${layout}: "${name}" has run for ${ticks.join(', ')}`);
  }
}

// A bundle has other programs too, which set the exit code.
const failOnEarlyExit = (): void => {
  process.exitCode = 1;
};
process.once('exit', failOnEarlyExit);
void Promise.all(Object.keys(LAYOUTS).map(check)).then(() => process.off('exit', failOnEarlyExit));
