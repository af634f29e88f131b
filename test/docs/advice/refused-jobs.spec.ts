// Each test starts an app that is refused, and then follows the error's advice on three replicas.
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { Inject, Injectable, type ModuleMetadata, type Type } from '@nestjs/common';
import { Cron, Interval, ScheduleModule, Timeout } from '@nestjs/schedule';
import { CronJob } from 'cron';
import { OnOneReplica, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { LockTestServer, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { applyDecorators } from '../../support/apply-decorators.js';
import { startModule } from '../../support/start-module.js';
import { CacheJob, LocalCache } from '../examples/cache-job.js';

const MINUTE = 60_000;

let server: LockTestServer;
/** The label of each run that has finished. */
let runs: string[];
let inside: number;
let mostInside: number;

beforeEach(() => {
  jest.useFakeTimers({ now: new Date('2030-01-01T12:00:00.500Z') });
  [server, runs, inside, mostInside] = [new LockTestServer(), [], 0, 0];
});

afterEach(() => void jest.useRealTimers());

async function work(label: string): Promise<void> {
  mostInside = Math.max(mostInside, (inside += 1));
  await new Promise((resolve) => setTimeout(resolve, 6_000));
  inside -= 1;
  runs.push(label);
}

function jobWith(label: string, ...decorators: unknown[]): Type<{ run(): Promise<void> }> {
  class Jobs {
    run(): Promise<void> {
      return work(label);
    }
  }
  applyDecorators(Jobs.prototype, 'run', decorators as MethodDecorator[]);
  return Jobs;
}

const start = ({ imports = [], providers = [] }: ModuleMetadata) =>
  startModule({
    imports: [RedisLockTestingModule.forRoot({ server }), ScheduleModule.forRoot(), ...imports],
    providers,
  });

async function expectRefusal(app: ModuleMetadata, advice: RegExp): Promise<void> {
  await expect(start(app)).rejects.toMatchObject({ code: 'LOCK_OPTIONS', message: expect.stringMatching(advice) });
}

/** Returns the runs of one tick. If `heldKey` is given, other code holds that key until just after the tick. */
async function runsOfOneTick(app: ModuleMetadata, heldKey?: string): Promise<string[]> {
  const [first] = [await start(app), await start(app), await start(app)];
  await jest.advanceTimersByTimeAsync(MINUTE - 2_000);
  if (heldKey !== undefined) void first.get(RedisLockService).withLock(heldKey, () => work('other code'));
  await jest.advanceTimersByTimeAsync(MINUTE - 10_000);
  return runs.toSorted();
}

describe.each([
  ['@Cron()', () => Cron('* * * * *')],
  ['@Interval()', () => Interval(MINUTE)],
  ['@Timeout()', () => Timeout(MINUTE)],
])('under %s', (_, schedule) => {
  const appWith = (...decorators: unknown[]) => ({ providers: [jobWith('job', schedule(), ...decorators)] });

  async function expectToShare(key: string, app: ModuleMetadata): Promise<void> {
    expect([await runsOfOneTick(app, key), mostInside]).toEqual([['job', 'other code'], 1]);
  }

  describe('a job with only a waiting lock', () => {
    beforeEach(() => expectRefusal(appWith(WithLock('invoices')), /OnOneReplica\('Jobs\.run'\).*onEveryReplica/u));

    it('runs once, and for each other call, if a new method with the schedule calls it', async () => {
      class Jobs {
        @schedule()
        @OnOneReplica('job')
        async tick() {
          await this.run();
        }

        @WithLock('invoices')
        async run() {
          await work('job');
        }
      }
      expect(await runsOfOneTick({ providers: [Jobs] })).toEqual(['job']);
    });

    it('runs once with @OnOneReplica() in its place', async () => {
      expect(await runsOfOneTick(appWith(OnOneReplica('Jobs.run')))).toEqual(['job']);
    });

    it('shares its key from below @OnOneReplica()', () =>
      expectToShare('invoices', appWith(OnOneReplica('Jobs.run'), WithLock('invoices'))));

    it('runs on each replica in turn with onEveryReplica', async () => {
      const app = appWith(WithLock('invoices', { onEveryReplica: true, wait: '20s' }));
      expect([await runsOfOneTick(app), mostInside]).toEqual([['job', 'job', 'job'], 1]);
    });
  });

  it('a lock whose minHold outlasts its wait is not refused, and runs once', async () => {
    expect(await runsOfOneTick(appWith(WithLock('invoices', { minHold: '30s', onBusy: 'skip' })))).toEqual(['job']);
  });

  describe('a job with a lock above @OnOneReplica()', () => {
    beforeEach(() => expectRefusal(appWith(WithLock('invoices'), OnOneReplica('job')), /Jobs\.run.*Move it below/u));

    it('runs once with the lock below', () =>
      expectToShare('invoices', appWith(OnOneReplica('job'), WithLock('invoices'))));

    it('runs once without the lock', async () => {
      expect(await runsOfOneTick(appWith(OnOneReplica('job')))).toEqual(['job']);
    });
  });

  describe('a job that locks its own name', () => {
    beforeEach(() => expectRefusal(appWith(OnOneReplica('job'), WithLock(['job', 'stock'])), /Jobs\.run locks "job"/u));

    it('runs without that key', () => expectToShare('stock', appWith(OnOneReplica('job'), WithLock(['stock']))));

    it('runs under a different name', () =>
      expectToShare('job', appWith(OnOneReplica('other'), WithLock(['job', 'stock']))));
  });

  describe('a job with both onEveryReplica and @OnOneReplica()', () => {
    const inTurns = () => WithLock('invoices', { onEveryReplica: true, wait: '20s' });
    beforeEach(() => expectRefusal(appWith(OnOneReplica('job'), inTurns()), /Jobs\.run has onEveryReplica/u));

    it('runs once without the option', async () => {
      expect(await runsOfOneTick(appWith(OnOneReplica('job'), WithLock('invoices', { wait: '20s' })))).toHaveLength(1);
    });

    it('runs on each replica without the decorator', async () => {
      expect(await runsOfOneTick(appWith(inTurns()))).toHaveLength(3);
    });
  });

  it('two methods with one name both run with their own names, and a common key keeps them apart', async () => {
    const namesakes = ['a', 'b'].map((label) => jobWith(label, schedule(), OnOneReplica('job')));
    await expectRefusal({ providers: namesakes }, /"job".*Give each its own name/u);

    const providers = ['a', 'b'].map((name) => jobWith(name, schedule(), OnOneReplica(name), WithLock('reports')));
    expect([await runsOfOneTick({ providers }), mostInside]).toEqual([['a', 'b'], 1]);
  });

  it('subclasses both run once each has the decorators', async () => {
    const Base = jobWith('job', schedule(), OnOneReplica('job'));
    const heirs = [class Books extends Base {}, class Games extends Base {}];
    await expectRefusal({ providers: heirs }, /"job".*Books\.run and Games\.run.*to each subclass/u);

    const Plain = jobWith('job');
    const providers = ['books', 'games'].map((name) => {
      class Shop extends Plain {
        override run(): Promise<void> {
          return super.run();
        }
      }
      applyDecorators(Shop.prototype, 'run', [schedule(), OnOneReplica(name) as MethodDecorator]);
      return Shop;
    });
    expect(await runsOfOneTick({ providers })).toEqual(['job', 'job']);
  });

  it('a class in two modules runs once if one module exports it', async () => {
    const Jobs = jobWith('job', schedule(), OnOneReplica('job'));
    const feature = { module: class Feature {}, providers: [Jobs], exports: [Jobs] };
    await expectRefusal({ imports: [feature], providers: [Jobs] }, /Jobs\.run of several instances.*one module/u);

    expect(await runsOfOneTick({ imports: [feature] })).toEqual(['job']);
  });

  it('instances with different work each run if another provider calls them', async () => {
    const regionsOf = (Jobs: Type) => ['eu', 'us'].map((provide) => ({ provide, useClass: Jobs }));
    await expectRefusal({ providers: regionsOf(jobWith('job', schedule(), OnOneReplica('job'))) }, /another provider/u);

    @Injectable()
    class AllRegions {
      @Inject('eu') eu!: { run(): Promise<void> };
      @Inject('us') us!: { run(): Promise<void> };

      @schedule()
      @OnOneReplica('job')
      async run(): Promise<void> {
        await Promise.all([this.eu.run(), this.us.run()]);
      }
    }
    expect(await runsOfOneTick({ providers: [AllRegions, ...regionsOf(jobWith('job'))] })).toEqual(['job', 'job']);
  });
});

it('a job that is added before startup needs another name than a method', async () => {
  const appWith = (name: string): ModuleMetadata => {
    const addJob = (locks: RedisLockService): void =>
      locks.addJob(name, new CronJob('* * * * *', () => {}), {}, () => work('added'));
    const Jobs = jobWith('method', Cron('* * * * *'), OnOneReplica('job'));
    return { providers: [Jobs, { provide: 'added', inject: [RedisLockService], useFactory: addJob }] };
  };
  await expectRefusal(appWith('job'), /"job".*Jobs\.run.*another name to addJob\(\)/u);

  expect(await runsOfOneTick(appWith('other'))).toEqual(['added', 'method']);
});

it("the manual's job for every replica runs on each of them in turn", async () => {
  jest.setSystemTime(new Date('2030-01-01T12:59:00.500Z'));
  const providers = [CacheJob, { provide: LocalCache, useValue: { reload: () => work('cache') } }];

  expect([await runsOfOneTick({ providers }), mostInside]).toEqual([['cache', 'cache', 'cache'], 1]);
});
