import { describe, expect, it } from '@jest/globals';
import { Injectable, type Type } from '@nestjs/common';
import { Cron, Interval, ScheduleModule, Timeout } from '@nestjs/schedule';
import { OnOneReplica, WithLock } from 'nestjs-redis-lock';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';
import { startContext } from '../../support/nest-context.js';
import { jobsWith } from './support/fleet.js';

const start = (...providers: Type[]) => startContext({ imports: [ScheduleModule.forRoot()], providers });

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

describe('at startup, an app is warned', () => {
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
