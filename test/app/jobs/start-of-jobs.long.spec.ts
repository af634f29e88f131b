import { describe, expect, it, jest } from '@jest/globals';
import { Injectable, type Type } from '@nestjs/common';
import { Cron, Interval, ScheduleModule, SchedulerRegistry, Timeout } from '@nestjs/schedule';
import { CronJob, CronTime } from 'cron';
import { CurrentRun, OnOneReplica, RedisLockOptionsError, WithLock, type RunningJob } from 'nestjs-redis-lock';
import { applyDecorators } from '../../support/apply-decorators.js';
import { eventually } from '../../support/eventually.js';
import { startContext } from '../../support/nest-context.js';
import { Fleet, NAME, testingModules } from './support/fleet.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';

const EVERY_SECOND = '* * * * * *';

function jobsWith(...decorators: unknown[]): Type<{ run(): Promise<string> }> {
  class Jobs {
    async run(): Promise<string> {
      return 'done';
    }
  }
  applyDecorators(Jobs.prototype, 'run', decorators as MethodDecorator[]);
  Injectable()(Jobs);
  return Jobs;
}

const start = (...providers: Type[]) => startContext({ imports: [ScheduleModule.forRoot()], providers });

describe('@OnOneReplica() refuses', () => {
  it.each<[string, object, RegExp]>([
    ['report:{0}', {}, /"report:\{0\}": it is not a template.*addJob\(\)/u],
    ['', {}, /is "": pass a string/u],
    [undefined as never, {}, /is undefined: pass a string/u],
    ['a\nb', {}, /control characters/u],
    ['job', { wait: 1 }, /"wait" is 1: leave it out/u],
    ['job', { permits: 1 }, /"permits" is 1: leave it out/u],
    ['job', { shared: true }, /"shared" is true: leave it out/u],
    ['job', { ticket: 1 }, /"ticket" is 1: leave it out/u],
    ['job', { catchUp: -1 }, /"catchUp" is -1: pass/u],
    ['job', { catchUp: 8 * 86_400_000 }, /"catchUp" is 691200000: pass at most a week/u],
    ['job', { catchup: 1 }, /Unknown option "catchup"/u],
    ['job', { onInterrupted: 'retry' }, /"onInterrupted" is "retry": pass 'skip' or 'repeat'/u],
    ['job', { onInterrupted: 'repeat' }, /"onInterrupted" is "repeat": also pass catchUp/u],
    ['job', { catchUp: 1, onBackendError: 'run' }, /"onBackendError" is "run": leave it out with catchUp/u],
  ])('the name %j with %j', (name, options, message) => {
    const decorate = (): unknown => jobsWith(OnOneReplica(name, options));

    expect(decorate).toThrow(RedisLockOptionsError);
    expect(decorate).toThrow(message);
    expect(decorate).toThrow(/It was passed to @OnOneReplica\(\) on Jobs\.run\.$/u);
  });
});

describe('runOnce() refuses', () => {
  it.each<[unknown, RegExp]>([
    [undefined, /"options" is undefined: pass an object/u],
    [{}, /"due" is undefined: pass the scheduled time/u],
    [{ due: 1_765_000_000_000 }, /"due" is 1765000000000: pass/u],
    [{ due: new Date(NaN) }, /"due" is an invalid Date/u],
    [{ due: new Date(), wait: 1 }, /Unknown option "wait"/u],
    [{ due: new Date(), onInterrupted: 'repeat' }, /also pass catchUp/u],
  ])('%j', async (options, message) => {
    const { locks } = await start();
    await expect(locks.runOnce('job', options as never, () => 1)).rejects.toThrow(message);
  });
});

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

describe('an app is warned at its start', () => {
  const SCHEDULES = [
    ['@Cron()', Cron(DISTANT_PATTERN)],
    ['@Interval()', Interval(3_600_000)],
    ['@Timeout()', Timeout(3_600_000)],
  ] as const;

  it.each(SCHEDULES)('of @WithLock() under %s, with which each replica runs the job', async (name, schedule) => {
    const { log } = await start(jobsWith(schedule, WithLock('job')));
    expect(log.at('warn')).toEqual([expect.stringContaining(`Jobs.run is under ${name}, so each replica runs`)]);
  });

  describe.each(SCHEDULES)('with both decorators under %s', (name, schedule) => {
    const job = OnOneReplica('job');

    it.each([
      ['of a lock above the job', [WithLock('catalog'), job], 1],
      ['of a lock above the job that waits, and then skips', [WithLock('catalog', { onBusy: 'skip' }), job], 1],
      [
        "of a lock above a timer's job that has its name",
        [WithLock('job', { wait: 0 }), job],
        name === '@Cron()' ? 0 : 1,
      ],
      ['of nothing if the lock above never waits', [WithLock('catalog', { wait: '0s' }), job], 0],
      ['of nothing if the lock is below', [job, WithLock('catalog')], 0],
      ['of a lock below the job that has its name', [job, WithLock('job')], 1],
      ['of a lock below the job that has its name among several keys', [job, WithLock(['catalog', 'job'])], 1],
      ['of nothing if its key only contains the name', [job, WithLock('job, catalog')], 0],
      ["of nothing if that lock shares the job's lock", [job, WithLock('job', { reentry: 'share' })], 0],
    ])('%s', async (_, decorators, count) => {
      const { log } = await start(jobsWith(schedule, ...decorators));
      expect(log.at('warn')).toEqual(Array(count).fill(expect.stringContaining('Jobs.run')));
    });

    it('of nothing if no lock waits by default', async () => {
      const providers = [jobsWith(schedule, WithLock('catalog'), job)];
      const { log } = await startContext({
        lock: { defaults: { wait: 0 } },
        imports: [ScheduleModule.forRoot()],
        providers,
      });
      expect(log.at('warn')).toEqual([]);
    });
  });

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

  it('of subclasses that inherit one name', async () => {
    const Importer = jobsWith(Cron(DISTANT_PATTERN), OnOneReplica('import'));
    @Injectable()
    class Orders extends Importer {}
    @Injectable()
    class Prices extends Importer {}

    const { log } = await start(Orders, Prices);
    expect(log.at('warn')).toEqual([expect.stringMatching(/name "import" on Orders\.run and Prices\.run.*runOnce/u)]);
  });

  it.each(SCHEDULES)('of nothing for a job under %s, whatever its onBusy', async (_, schedule) => {
    const { log } = await start(jobsWith(schedule, OnOneReplica('job', { onBusy: 'throw' })));
    expect(log.at('warn', 'error')).toEqual([]);
  });
});

describe('a tick is recognised', () => {
  /** Resolves when a second replica has skipped a tick, which it never does for a manual call. */
  const untilSkipped = (fleet: Fleet) => eventually(() => fleet.outcomes.includes('skipped: elsewhere'));

  it.each([{}, { name: 'job' }])('after the app has changed the schedule of a job with %j', async (options) => {
    const fleet = await new Fleet(testingModules(), { schedule: Cron(DISTANT_PATTERN, options) }).start(2);
    for (const { cronJob } of fleet.replicas) cronJob.setTime(new CronTime(EVERY_SECOND));
    await untilSkipped(fleet);
  });

  it('after the app has replaced the job by one with the same name', async () => {
    const fleet = await new Fleet(testingModules(), { schedule: Cron(DISTANT_PATTERN, { name: 'job' }) }).start(2);
    for (const replica of fleet.replicas) {
      const registry = replica.app.get(SchedulerRegistry);
      registry.deleteCronJob('job');
      registry.addCronJob('job', new CronJob(EVERY_SECOND, () => void replica.call(), null, true));
    }
    await untilSkipped(fleet);
  });

  it('if a bundler has renamed the classes of the scheduler', async () => {
    Object.defineProperty(SchedulerRegistry, 'name', { value: 'a' });
    await untilSkipped(await new Fleet(testingModules(), { schedule: Cron(EVERY_SECOND) }).start(2));
  });

  it('under a @WithLock() with the name of the job', async () => {
    const between = [WithLock(NAME) as MethodDecorator];
    await untilSkipped(await new Fleet(testingModules(), { schedule: Cron(EVERY_SECOND), between }).start(2));
  });

  it('while a @WithLock() below the job waits for several ticks', async () => {
    const dues: number[] = [];
    @Injectable()
    class Prices {
      @Cron(EVERY_SECOND)
      @OnOneReplica('prices')
      @WithLock('catalog', { wait: '1h' })
      async publish(@CurrentRun() run: RunningJob): Promise<void> {
        dues.push(run.due.getTime());
      }
    }
    const fleet = new Fleet(testingModules());
    const importing = await (await fleet.add()).locks.acquire('catalog');
    await Promise.all([fleet.add({}, [Prices]), fleet.add({}, [Prices])]);
    await eventually(() => new Set(fleet.events.map(({ due }) => due)).size >= 3);
    expect(dues).toEqual([]);

    await importing.release();
    await eventually(() => dues.length >= 3);
    // A manual call is due at the time of the call.
    expect(dues).toEqual([...new Set(dues)].filter((due) => due % 1_000 === 0));
  });

  it('if the scheduler only registers its job after the app has started', async () => {
    const add = jest.spyOn(SchedulerRegistry.prototype, 'addCronJob').mockReturnValue();
    const fleet = await new Fleet(testingModules(), { schedule: Cron(EVERY_SECOND) }).start(2);
    const { calls } = add.mock;
    add.mockRestore();

    for (const [index, { app }] of fleet.replicas.entries()) app.get(SchedulerRegistry).addCronJob(...calls[index]!);
    await untilSkipped(fleet);
  });

  it('of the topmost schedule, which is the only one that the scheduler starts', async () => {
    const between = [Interval(3_600_000), Cron(DISTANT_PATTERN)];
    await untilSkipped(await new Fleet(testingModules(), { schedule: Cron(EVERY_SECOND), between }).start(2));
  });

  it('if only an overriding method has the schedule', async () => {
    const Base = jobsWith(OnOneReplica('inherited'));
    @Injectable()
    class Jobs extends Base {
      @Cron(EVERY_SECOND)
      override run(): Promise<string> {
        return super.run();
      }
    }
    const fleet = new Fleet(testingModules());
    await Promise.all([fleet.add({}, [Jobs]), fleet.add({}, [Jobs])]);
    await untilSkipped(fleet);
  });

  it('but fireOnTick() of a stopped job is a manual call, on each replica', async () => {
    const fleet = await new Fleet(testingModules()).start(2);
    for (const { cronJob } of [...fleet.replicas, ...fleet.replicas]) await cronJob.fireOnTick();
    await eventually(() => fleet.runs.length === 4);
  });
});
