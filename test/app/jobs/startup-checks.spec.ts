import { describe, expect, it } from '@jest/globals';
import type { Type } from '@nestjs/common';
import { OnEvent } from '@nestjs/event-emitter';
import { Cron, Interval, ScheduleModule, Timeout } from '@nestjs/schedule';
import { OnOneReplica, WithLock } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { SWITCHES } from '../../../lib/nest/framework/reflection/schedule-metadata.js';
import { applyDecorators, naive } from '../../support/apply-decorators.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';
import { startContext, type NestContextOptions } from '../../support/nest-context.js';
import { startModule } from '../../support/start-module.js';
import { jobsWith } from './support/fleet.js';

const start = (...providers: Type[]) => startContext({ imports: [ScheduleModule.forRoot()], providers });

const SCHEDULES = [
  ['@Cron()', Cron(DISTANT_PATTERN)],
  ['@Interval()', Interval(3_600_000)],
  ['@Timeout()', Timeout(3_600_000)],
] as const;

describe('an app does not start', () => {
  it.each([
    ['no schedule', [], /on Jobs\.run needs @Cron\(\), @Interval\(\) or @Timeout\(\) above it.*runOnce/u],
    ['@Cron(undefined)', [Cron(undefined as never)], /The pattern of @Cron\(\) on Jobs\.run is undefined.*\.env/u],
    ["@Cron('')", [Cron('')], /The pattern of @Cron\(\) on Jobs\.run is ""/u],
    ['@Interval(NaN)', [Interval(NaN)], /milliseconds of @Interval\(\) on Jobs\.run is NaN/u],
    ['@Timeout(undefined)', [Timeout(undefined as never)], /milliseconds of @Timeout\(\) on Jobs\.run is undefined/u],
  ])('with a job that has %s', async (_, schedule, message) => {
    await expect(start(jobsWith(...schedule, OnOneReplica('job')))).rejects.toThrow(message);
  });
});

describe.each(SCHEDULES)('under %s', (name, schedule) => {
  const job = OnOneReplica('job');

  it.each([
    ['a lock that waits', [WithLock('job')]],
    ['a lock that fails at once', [WithLock('job', { wait: 0 })]],
    ['a lock that waits, and then skips', [WithLock('job', { onBusy: 'skip' })]],
    ['a lock that waits for as long as its minHold', [WithLock('job', { wait: '1m', minHold: '1m' })]],
    ["a listener's lock, whose wait outlasts any minHold", [OnEvent('paid'), WithLock('job', { minHold: '1m' })]],
    ['a lock whose minHold leaves other permits', [WithLock('job', { permits: 3, minHold: '1d' })]],
    ['a lock that waits for a permit', [WithLock('job', { permits: 2 })]],
    ['a lock that waits, above one that does not', [WithLock('job'), WithLock('catalog', { wait: 0 })]],
    ['a lock that waits, below a decorator that drops its metadata', [naive, WithLock('job')]],
    ['onEveryReplica: false', [WithLock('job', { onEveryReplica: 'false' })]],
    ['a lock above the job', [WithLock('catalog'), job]],
    ['a lock above the job that never waits', [WithLock('catalog', { wait: 0 }), job]],
    ['a lock above the job that has its name', [WithLock('job', { wait: 0 }), job]],
    ['a lock below the job that has its name', [job, WithLock('job')]],
    ['a lock below the job that has its name among several keys', [job, WithLock(['catalog', 'job'])]],
  ])('an app does not start with %s', async (_, decorators) => {
    await expect(start(jobsWith(schedule, ...decorators))).rejects.toThrow(/@WithLock\(\) on Jobs\.run/u);
  });

  it.each([
    ['a lock that skips at once', [WithLock('job', { wait: '0s', onBusy: 'skip' })]],
    ['such a lock above one that waits', [WithLock('job', { wait: 0, onBusy: 'skip' }), WithLock('catalog')]],
    ['onEveryReplica on one of its locks', [WithLock('job'), WithLock('catalog', { onEveryReplica: true })]],
    ['a lock below the job', [job, WithLock('catalog')]],
    ['a lock below the job, and a decorator that drops their metadata', [naive, job, WithLock('catalog')]],
    ["a key that only contains the job's name", [job, WithLock('job, catalog')]],
    ["a lock that shares the job's lock", [job, WithLock('job', { reentry: 'share' })]],
  ])('an app starts with %s', async (_, decorators) => {
    const { log } = await start(jobsWith(schedule, ...decorators));
    expect(log.at('warn')).toEqual([]);
  });

  it.each<[string, () => NestContextOptions]>([
    [
      'a default minHold outlasts the wait',
      () => ({ lock: { defaults: { minHold: '1h' } }, imports: [ScheduleModule.forRoot()] }),
    ],
    ['the app has no scheduler', () => ({})],
    ['such jobs are switched off', () => ({ imports: [ScheduleModule.forRoot({ [SWITCHES[name]]: false })] })],
  ])('a method with only a lock can be called if %s', async (_, options) => {
    const Jobs = jobsWith(schedule, WithLock('job'));
    const { app } = await startContext({ ...options(), providers: [Jobs] });
    expect(await app.get(Jobs).run()).toBe('done');
  });

  it('a test with passThrough starts with only a lock', async () => {
    const Jobs = jobsWith(schedule, WithLock('job'));
    const imports = [RedisLockTestingModule.forRoot({ passThrough: true }), ScheduleModule.forRoot()];
    expect(await (await startModule({ imports, providers: [Jobs] })).get(Jobs).run()).toBe('done');
  });
});

it("an app does not start with a minHold that covers little of its job's interval", async () => {
  await expect(start(jobsWith(Interval(3_600_000), WithLock('job', { minHold: '1m' })))).rejects.toThrow(/Jobs\.run/u);
});

it('an app without a scheduler starts with two jobs of one name', async () => {
  const providers = [1, 2].map(() => jobsWith(Cron(DISTANT_PATTERN), OnOneReplica('job')));
  const { app } = await startContext({ providers });
  expect(await app.get(providers[1]!).run()).toBe('done');
});

describe('a method with two schedules, of which Nest ignores the lower one,', () => {
  const [[, cron], [, interval], [, timeout]] = SCHEDULES;
  const job = OnOneReplica('job');

  it.each([
    ['@Timeout() above @Cron()', [timeout, cron, job]],
    ['@Cron() above @Interval()', [cron, interval, job]],
    ['a schedule on each side of the job', [cron, job, timeout]],
    ['only a lock', [timeout, cron, WithLock('job', { onEveryReplica: true })]],
  ])('stops the start with %s', async (_, decorators) => {
    await expect(start(jobsWith(...decorators))).rejects.toMatchObject({
      code: 'LOCK_OPTIONS',
      message: expect.stringMatching(/Jobs\.run.*@Cron\(\)/u),
    });
  });

  it.each([
    ['the app has no scheduler', () => [RedisLockTestingModule.forRoot()]],
    [
      'the lower one is switched off',
      () => [RedisLockTestingModule.forRoot(), ScheduleModule.forRoot({ cronJobs: false })],
    ],
    ['a test has passThrough', () => [RedisLockTestingModule.forRoot({ passThrough: true }), ScheduleModule.forRoot()]],
  ])('can be called if %s', async (_, imports) => {
    const Jobs = jobsWith(timeout, cron, job);
    expect(await (await startModule({ imports: imports(), providers: [Jobs] })).get(Jobs).run()).toBe('done');
  });

  it.each([
    ['a job name', [timeout, OnOneReplica('heir')]],
    ['no job name', [timeout]],
  ])('is not mistaken for an override with another schedule and %s', async (_, decorators) => {
    class Heir extends jobsWith(cron, job) {
      override run(): Promise<string> {
        return super.run();
      }
    }
    applyDecorators(Heir.prototype, 'run', decorators);
    expect((await start(Heir)).log.at('warn')).toEqual([]);
  });
});

describe('onEveryReplica is refused', () => {
  it('on a method without a schedule', async () => {
    const Jobs = jobsWith(WithLock('job', { onEveryReplica: true }));
    await expect(start(Jobs)).rejects.toThrow(/Jobs\.run has onEveryReplica, but the method has no schedule/u);
  });

  it('as an option of @OnOneReplica()', () => {
    expect(() => jobsWith(OnOneReplica('job', { onEveryReplica: true } as never))).toThrow(/onEveryReplica/u);
  });
});

describe('two subclasses that override a job', () => {
  function heirsWith(decoratorsOf: (name: string) => unknown[]): Type[] {
    const Importer = jobsWith(Cron(DISTANT_PATTERN), OnOneReplica('import'));
    return ['orders', 'prices'].map((name) => {
      class Heir extends Importer {
        override run(): Promise<string> {
          return super.run();
        }
      }
      applyDecorators(Heir.prototype, 'run', decoratorsOf(name) as MethodDecorator[]);
      return Heir;
    });
  }

  it('stop the start if only their schedules are their own', async () => {
    await expect(start(...heirsWith(() => [Cron(DISTANT_PATTERN)]))).rejects.toThrow(/job name "import"/u);
  });

  it('start with their own names', async () => {
    const { log } = await start(...heirsWith((name) => [Cron(DISTANT_PATTERN), OnOneReplica(name)]));
    expect(log.at('warn')).toEqual([]);
  });
});

describe('at startup, an app is warned', () => {
  it.each(SCHEDULES)('of a job under %s that no scheduler calls, and manual calls run', async (name, schedule) => {
    const Jobs = jobsWith(schedule, OnOneReplica('job'));
    const { app, log } = await startContext({ providers: [Jobs] });

    expect(log.at('warn')).toEqual([expect.stringContaining(`Jobs.run finds no running ${name}`)]);
    expect([await app.get(Jobs).run(), await app.get(Jobs).run()]).toEqual(['done', 'done']);
  });

  describe.each([
    ['cronJobs', ...SCHEDULES[0]],
    ['intervals', ...SCHEDULES[1]],
    ['timeouts', ...SCHEDULES[2]],
  ] as const)('with the option %s of the scheduler', (option, name, schedule) => {
    const Jobs = jobsWith(schedule, OnOneReplica('job'));

    it.each([
      ['forRoot()', () => ScheduleModule.forRoot({ [option]: false })],
      ['forRootAsync()', () => ScheduleModule.forRootAsync({ useFactory: async () => ({ [option]: false }) })],
    ])('of nothing if %s sets it to false, and manual calls run', async (_, scheduler) => {
      const { app, log } = await startContext({ imports: [scheduler()], providers: [Jobs] });

      expect(log.at('warn')).toEqual([]);
      expect([await app.get(Jobs).run(), await app.get(Jobs).run()]).toEqual(['done', 'done']);
    });

    it('if it is undefined, which also switches the job off', async () => {
      const others = { cronJobs: false, intervals: false, timeouts: false };
      const imports = [ScheduleModule.forRoot({ ...others, [option]: undefined })];
      const { app, log } = await startContext({ imports, providers: [Jobs] });

      expect(log.at('warn')).toEqual([expect.stringContaining(name)]);
      expect(log.at('warn')).toEqual([expect.stringContaining(option)]);
      expect([await app.get(Jobs).run(), await app.get(Jobs).run()]).toEqual(['done', 'done']);
    });
  });

  it.each(SCHEDULES)('of nothing for a job under %s, whatever its onBusy', async (_, schedule) => {
    const { log } = await start(jobsWith(schedule, OnOneReplica('job', { onBusy: 'throw' })));
    expect(log.at('warn', 'error')).toEqual([]);
  });
});
