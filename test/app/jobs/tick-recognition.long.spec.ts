import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import { Cron, SchedulerRegistry } from '@nestjs/schedule';
import { CronJob, CronTime } from 'cron';
import { CurrentRun, OnOneReplica, WithLock, type RunningJob } from 'nestjs-redis-lock';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';
import { eventually } from '../../support/eventually.js';
import { MINUTE, pass, startAtNight } from './support/fake-time.js';
import { Fleet, jobsWith, NAME, testingModules, type Replica } from './support/fleet.js';

const EVERY_SECOND = '* * * * * *';

afterEach(() => void jest.useRealTimers());

describe('a call by the scheduler is recognised as a tick', () => {
  /** Resolves when a replica has left a tick to another replica. A manual call never has that outcome. */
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
    // A manual call's `due` is the time of the call, so it would not be a full second.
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

  it('under the topmost of two cron patterns, which is the only one that the scheduler starts', async () => {
    const between = [Cron(DISTANT_PATTERN)];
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

describe('a tick that inherits the async context of a run, as after setTime(),', () => {
  it.each([
    ['a tick', (first: Replica) => first.fire(Date.now() - 1_000)],
    ['runNow()', (first: Replica) => first.locks.runNow(NAME)],
  ])('is not a part of that run, which %s has started', async (_, startRun) => {
    const schedule = Cron('* * * * * *', { disabled: true });
    const { fleet, first } = await startAtNight(1, { schedule, options: { catchUp: 0 } });
    fleet.work = () => (fleet.runs.length === 1 ? first.fire(Date.now()) : undefined);
    void startRun(first);
    await pass(MINUTE);

    expect(fleet.outcomes).toEqual(['missed: overlap', 'succeeded']);
    expect(fleet.runs).toHaveLength(1);
  });
});
