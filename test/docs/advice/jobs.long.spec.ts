// Tests the manual's advice about jobs and shutdowns, and shows the mistakes that the advice prevents.
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { Injectable, type Provider, type Type } from '@nestjs/common';
import { Cron, ScheduleModule } from '@nestjs/schedule';
import type { TestingModule } from '@nestjs/testing';
import { LockBackendError, LockLostError, OnOneReplica, RedisLockService, type Lock } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { PriceImport } from '../../../sample/recipes/nightly-job/price-import.js';
import { Warehouse } from '../../../sample/recipes/nightly-job/warehouse.js';
import { Checkpoint } from '../../support/checkpoint.js';
import { cleanUp } from '../../support/clean-up.js';
import { eventually } from '../../support/eventually.js';
import { startContext, type NestContextOptions } from '../../support/nest-context.js';
import { startRedis } from '../../support/redis-server.js';
import { startModule } from '../../support/start-module.js';
import { WARM_UP } from '../../support/timeouts.mjs';
import { uniqueKey } from '../../support/unique-key.js';
import { untilWaiting } from '../../support/until-waiting.js';
import { Rates, RatesJob } from '../examples/rates-job.js';
import { ReportJobs, ReportWriter } from '../examples/report-jobs.js';

const MINUTE = 60_000;

let work: Checkpoint;
let done: string[];
let keyPrefix: string;

beforeEach(() => {
  [work, done, keyPrefix] = [new Checkpoint(), [], `${uniqueKey('app')}:`];
});

async function writeReport(name: string, signal?: AbortSignal): Promise<void> {
  await work.pass();
  signal?.throwIfAborted();
  done.push(name);
}

/** The tests start each run themselves, so that the time of day does not matter. */
function startReplica(providers: NestContextOptions['providers'] = [], lock: NestContextOptions['lock'] = {}) {
  const imports = [ScheduleModule.forRoot({ cronJobs: false })];
  return startContext({ imports, providers, lock: { keyPrefix, shutdownGrace: 60_000, ...lock } });
}

/** Sets a fake clock to a minute before the full hour, for the tests of the enclosing block. */
function useFakeClock(): void {
  beforeEach(() => void jest.useFakeTimers({ now: new Date('2030-01-01T11:59:00Z') }));
  afterEach(() => void jest.useRealTimers());
}

/** Starts an app whose cron jobs fire. Its locks are in memory, because Redis does not follow a fake clock. */
async function startScheduler(providers: Provider[]): Promise<TestingModule> {
  return startModule({ imports: [ScheduleModule.forRoot(), RedisLockTestingModule.forRoot()], providers });
}

describe('a deploy during a job', () => {
  @Injectable()
  class ImportWithRunSignal {
    constructor(
      private readonly locks: RedisLockService,
      private readonly warehouse: Warehouse,
    ) {}

    @Cron('*/15 * * * *')
    @OnOneReplica('prices')
    async run(): Promise<void> {
      await this.warehouse.importPrices(this.locks.currentRun()?.signal);
    }
  }

  it.each<{ outcome: string; job: Type; expected: string[] }>([
    { outcome: "lets it finish with the lock's signal", job: PriceImport, expected: ['prices'] },
    { outcome: "cuts it off with the run's signal", job: ImportWithRunSignal, expected: [] },
  ])('$outcome', async ({ job, expected }) => {
    let shutdown: AbortSignal | undefined;
    const importPrices = (signal: AbortSignal): Promise<void> => {
      shutdown = locks.currentRun()?.signal;
      return writeReport('prices', signal);
    };
    const { app, locks } = await startReplica([job, { provide: Warehouse, useValue: { importPrices } }]);
    const run = Promise.allSettled([locks.runNow('prices')]);
    await work.arrived();

    const closed = app.close();
    await eventually(() => shutdown?.aborted);
    work.open();
    await Promise.all([run, closed]);

    expect(done).toEqual(expected);
  });

  it('lets another replica repeat a run that throws', async () => {
    const options = { due: new Date(), catchUp: '6h', onInterrupted: 'repeat' } as const;
    const [old, next] = [await startReplica(), await startReplica()];
    let signal: AbortSignal | undefined;
    const exportUntilShutdown = () => writeReport('old', (signal = old.locks.currentRun()?.signal));
    const run = Promise.allSettled([old.locks.runOnce('export', options, exportUntilShutdown)]);
    await work.arrived();

    const closed = old.app.close();
    await eventually(() => signal?.aborted);
    work.open();
    await Promise.all([run, closed]);
    await next.locks.runOnce('export', options, () => writeReport('next'));

    expect(done).toEqual(['next']);
  });
});

describe('a deploy during locked work', () => {
  const report = ({ signal }: Lock) => writeReport('report', signal);

  it('cuts it off after a short shutdownGrace, even if it obeys the signal', async () => {
    const { app, locks } = await startReplica([], { shutdownGrace: 1 });
    const call = locks.withLock('report', report);
    await work.arrived();

    await app.close();
    work.open();

    await expect(call).rejects.toThrow(LockLostError);
  });

  it('lets it finish within a longer shutdownGrace', async () => {
    const hook = { provide: 'hook', useValue: { onModuleDestroy: () => work.open() } };
    const { app, locks } = await startReplica([hook]);
    const call = locks.withLock('report', report);
    await work.arrived();

    await Promise.all([app.close(), call]);

    expect(done).toEqual(['report']);
  });
});

describe('two jobs with a common key', () => {
  const reports = [ReportJobs, { provide: ReportWriter, useValue: { write: writeReport } }];

  it('both run, one at a time, with their own names and the lock below', async () => {
    const [first, second] = [await startReplica(reports), await startReplica(reports)];
    cleanUp(() => work.open());
    const daily = first.locks.runNow('daily-report');
    await work.arrived();

    const weekly = second.locks.runNow('weekly-report');
    await untilWaiting(second.locks, 'reports');
    work.open();
    await Promise.all([daily, weekly]);

    expect([done, work.mostInside]).toEqual([['daily', 'weekly'], 1]);
  });

  it("only the common key's signal shows that this lock is lost", async () => {
    let aborted: unknown[] = [];
    const write = async (): Promise<void> => {
      const signals = ['reports', 'daily-report'].map((key) => locks.current(key)?.signal);
      await locks.forceRelease('reports');
      aborted = signals.map((signal) => signal?.aborted);
    };
    const { locks } = await startReplica([ReportJobs, { provide: ReportWriter, useValue: { write } }]);
    await locks.runNow('daily-report');

    expect(aborted).toEqual([true, false]);
  });

  it('keep waiting through a Redis restart that outlasts the default backendWait', async () => {
    const redis = await startRedis({ args: ['--appendonly', 'yes', '--appendfsync', 'always'] });
    const other = await startReplica([], { connection: redis.url });
    const { locks } = await startReplica(reports, { connection: redis.url, defaults: { backendWait: 2_000 } });
    const holder = await other.locks.acquire('reports');
    cleanUp(() => work.open());
    const runs = [locks.runNow('daily-report'), locks.runNow('weekly-report')];
    await untilWaiting(locks, 'reports', 2);

    await redis.kill();
    await expect(locks.acquire('reports')).rejects.toThrow(LockBackendError);
    await redis.restart();
    await eventually(() => other.locks.inspect('reports'));
    work.open();
    await Promise.all([holder.release(), ...runs]);

    expect([done.toSorted(), work.mostInside]).toEqual([['daily', 'weekly'], 1]);
  });

  it('lose a tick if one has the key as its name', async () => {
    const { locks } = await startReplica(reports);
    const daily = locks.runNow('daily-report');
    await work.arrived();

    await locks.runOnce('reports', { due: new Date() }, () => done.push('weekly'));
    work.open();
    await daily;

    expect(done).toEqual(['daily']);
  });
});

describe('a job that also runs at startup', () => {
  const ratesJob = (download = () => writeReport('rates')) => [RatesJob, { provide: Rates, useValue: { download } }];
  const longLease = { defaults: { ...WARM_UP, ttl: 10 * MINUTE } };

  it('runs again on each replica of a rolling deploy', async () => {
    work.open();
    const first = await startReplica(ratesJob(), longLease);
    await eventually(async () => done.length === 1 && !(await first.locks.inspect('rates')));

    await startReplica(ratesJob(), longLease);

    await eventually(() => done.length === 2);
  });

  it('is skipped with a warning while another replica runs it', async () => {
    await startReplica(ratesJob(), longLease);
    await work.arrived();

    const { log } = await startReplica(ratesJob(), longLease);
    cleanUp(() => work.open());
    await eventually(() => log.at('warn').some((line) => line.includes('"rates"')));

    expect(work.arrivals).toBe(1);
  });

  it('lets the app start while Redis is down, and runs when Redis is back', async () => {
    work.open();
    const redis = await startRedis();
    await redis.kill();

    const { locks } = await startReplica(ratesJob(), { connection: redis.url, defaults: { backendWait: 100 } });
    await expect(locks.acquire('other', { backendWait: 2_000 })).rejects.toThrow(LockBackendError);
    expect(done).toEqual([]);
    await redis.restart();

    await eventually(() => done.length === 1);
  });

  it('does not hold up a shutdown while it waits for Redis', async () => {
    const redis = await startRedis();
    await redis.kill();
    const { app, locks } = await startReplica(ratesJob(), { connection: redis.url, shutdownGrace: 10 * MINUTE });
    await expect(locks.acquire('other', { backendWait: 100 })).rejects.toThrow(LockBackendError);

    await app.close();

    expect(work.arrivals).toBe(0);
  });

  it('logs its error, and the app keeps running', async () => {
    const { locks, log } = await startReplica(
      ratesJob(() => Promise.reject(new Error('no rates today'))),
      longLease,
    );

    await eventually(() => log.at('error').includes('no rates today'));

    await eventually(async () => (await locks.lastRun('rates'))?.state === 'failed');
  });

  describe('on a fake clock', () => {
    useFakeClock();

    it('runs a tick that is due meanwhile afterwards', async () => {
      await startScheduler(ratesJob());

      await jest.advanceTimersByTimeAsync(5 * MINUTE);
      expect(work.arrivals).toBe(1);
      work.open();
      await jest.advanceTimersByTimeAsync(MINUTE);

      expect([done, work.mostInside]).toEqual([['rates', 'rates'], 1]);
    });
  });
});

describe('a deploy during a job that ignores run.signal', () => {
  useFakeClock();

  it.each([
    { outcome: 'ends after shutdownGrace', waitForCompletion: false, isCutOff: true },
    { outcome: 'waits for a job with waitForCompletion', waitForCompletion: true, isCutOff: false },
  ])('$outcome', async ({ waitForCompletion, isCutOff }) => {
    @Injectable()
    class Export {
      signals: Record<string, AbortSignal | undefined> = {};

      constructor(private readonly locks: RedisLockService) {}

      @Cron('0 * * * *', { timeZone: 'UTC', waitForCompletion })
      @OnOneReplica('export')
      async run(): Promise<void> {
        this.signals = { run: this.locks.currentRun()?.signal, lock: this.locks.current('export')?.signal };
        await writeReport('export');
      }
    }
    const app = await startScheduler([Export]);
    await jest.advanceTimersByTimeAsync(2 * MINUTE);
    const { run, lock } = app.get(Export).signals;

    const onClosed = jest.fn();
    const closed = app.close().then(onClosed);
    await jest.advanceTimersByTimeAsync(MINUTE);
    const seen = { run: run?.aborted, lock: lock?.aborted, isClosed: onClosed.mock.calls.length > 0 };
    work.open();
    await Promise.all([closed, jest.advanceTimersByTimeAsync(MINUTE)]);

    expect(seen).toEqual({ run: true, lock: isCutOff, isClosed: isCutOff });
  });
});
