// A log line or an error about a job names what failed, and only gives advice that this job can follow.
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import type { Type } from '@nestjs/common';
import { Cron, ScheduleModule } from '@nestjs/schedule';
import { CronJob } from 'cron';
import { OnOneReplica, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { applyDecorators } from '../../support/apply-decorators.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';
import { startContext } from '../../support/nest-context.js';
import { startModule } from '../../support/start-module.js';
import { rejection } from '../../support/watch.js';
import { HOUR, MINUTE, pass, SECOND, START, startAtNight, THREE } from './support/fake-time.js';
import { Fleet, NAME, testingModules, type DecoratorOptions, type FleetInit } from './support/fleet.js';

const WEEK = 7 * 24 * HOUR;

async function startFleet(init: FleetInit) {
  jest.useFakeTimers({ now: START });
  const fleet = new Fleet(testingModules(), init);
  return { fleet, first: await fleet.add() };
}

type Started = Awaited<ReturnType<typeof startFleet>>;

/** The first tick is an hour after the start. */
const hourly = () => Cron('30 0 * * * *', { timeZone: 'UTC' });

afterEach(() => void jest.useRealTimers());

const TROUBLES: Record<string, (started: Started) => Promise<unknown>> = {
  'no replica is up': async ({ fleet, first }) => {
    await pass(MINUTE);
    await first.app.close();
    await pass(HOUR + 30 * MINUTE);
    await fleet.add();
    await pass(MINUTE);
  },
  'the job is paused': async ({ first }) => {
    await first.locks.withLock(NAME, { minHold: 3 * HOUR }, () => undefined);
    await pass(2 * HOUR + MINUTE);
  },
  'a run hangs': async ({ fleet }) => {
    fleet.blockNextRun();
    await pass(3 * HOUR + MINUTE);
  },
  'a call is late': async ({ first }) => {
    await pass(MINUTE);
    jest.setSystemTime(START + HOUR + 30 * MINUTE);
    await Promise.all([first.fire(START + HOUR), pass(MINUTE)]);
  },
  'a run is interrupted': async ({ fleet, first }) => {
    fleet.blockNextRun();
    await pass(HOUR + SECOND);
    await Promise.all([first.app.close(), pass(MINUTE)]);
  },
};

async function warningsOf(trouble: string, options: DecoratorOptions): Promise<string> {
  const started = await startFleet({ schedule: hourly(), options: { ttl: HOUR, ...options } });
  await TROUBLES[trouble]!(started);

  expect(started.fleet.warnings).not.toEqual([]);
  return started.fleet.warnings.join('\n');
}

describe.each(Object.keys(TROUBLES))('if %s,', (trouble) => {
  it('the log advises catchUp if the job has switched it off', async () => {
    expect(await warningsOf(trouble, { catchUp: 0 })).toMatch(/Set catchUp/u);
  });

  it('the log names catchUp if the job has the default', async () => {
    expect(await warningsOf(trouble, {})).toMatch(/catchUp/u);
  });

  it("the log does not advise catchUp with onBackendError: 'run', which rules it out", async () => {
    expect(await warningsOf(trouble, { onBackendError: 'run' })).not.toMatch(/catchUp|onInterrupted/u);
  });

  it('the log does not advise setting catchUp if the job has it', async () => {
    expect(await warningsOf(trouble, { catchUp: SECOND })).not.toMatch(/(?:Set|With) catchUp/u);
  });
});

it('the log does not advise more catchUp than a job can have', async () => {
  const { fleet, first } = await startFleet({ schedule: hourly() });
  await first.locks.runOnce('report', { due: new Date(START - 2 * WEEK), catchUp: WEEK }, () => undefined);

  expect(fleet.warnings).toEqual([expect.not.stringMatching(/(?:set|raise) catchUp/iu)]);
});

it('the log does not advise a maxHold that the job has', async () => {
  expect(await warningsOf('a run hangs', { maxHold: 5 * HOUR })).not.toMatch(/maxHold/u);
});

it('the log does not promise that runOnce() catches up when a replica is back', async () => {
  const { fleet, first } = await startFleet({ schedule: Cron('* * * * *', { disabled: true }) });
  const cronJob: CronJob = new CronJob(
    '30 0 * * * *',
    () => void first.locks.runOnce('report', { due: cronJob }, () => 1),
    null,
    true,
    'UTC',
  );
  await pass(HOUR + MINUTE);
  void cronJob.stop();
  await pass(HOUR);
  cronJob.start();
  await pass(HOUR);
  void cronJob.stop();

  expect(fleet.warnings).toEqual([expect.stringContaining('addJob()')]);
});

it('the log does not tell a job for one date how to pass its ticks', async () => {
  const { fleet, first } = await startFleet({ schedule: Cron('* * * * *', { disabled: true }) });
  const runAt = async (date: number): Promise<void> => {
    first.locks.addJob('reminder', new CronJob(new Date(date), () => {}), { catchUp: WEEK }, () => undefined);
    await pass(MINUTE);
    await first.locks.removeJob('reminder');
  };
  for (let minutes = 1; minutes <= 9; minutes += 1) await runAt(START - minutes * MINUTE);

  expect(fleet.warnings).toEqual([expect.stringContaining('different job name')]);
});

describe('an error does not advise', () => {
  it("catchUp beside onBackendError: 'run'", () => {
    class Jobs {
      async run(): Promise<void> {}
    }
    const job = OnOneReplica(NAME, { onBackendError: 'run', onInterrupted: 'repeat' }) as MethodDecorator;

    expect(() => applyDecorators(Jobs.prototype, 'run', [job])).toThrow(/"onBackendError"/u);
  });

  it('removeJob() for a method', async () => {
    const { first } = await startFleet({ schedule: hourly() });
    const add = () =>
      first.locks.addJob(NAME, CronJob.from({ cronTime: '0 3 * * *', onTick: () => {} }), {}, () => undefined);

    expect(add).toThrow(/^(?!.*removeJob).*@OnOneReplica/u);
  });

  it('catchUp for a date that is older than the longest catchUp', async () => {
    const { first } = await startFleet({ schedule: hourly() });
    const addFor = (date: number) => () =>
      first.locks.addJob('reminder', new CronJob(new Date(date), () => {}), {}, () => undefined);

    expect(addFor(START - HOUR)).toThrow(/catchUp/u);
    expect(addFor(START - 2 * WEEK)).toThrow(/^(?!.*catchUp)/u);
  });
});

it('the log names the job and the tick of a failed run', async () => {
  const { fleet } = await startAtNight(2);
  fleet.work = () => Promise.reject(new TypeError('The disk is full.'));
  await pass(HOUR);

  expect(fleet.warnings).toEqual([expect.stringMatching(`"${NAME}".*${THREE.toISOString()}.*TypeError`)]);
});

describe.each<[name: string, decorator: (key: string, options: object) => unknown]>([
  ['@OnOneReplica()', OnOneReplica],
  ['@WithLock()', WithLock],
])('an error of a scheduled method names %s', (name, decorator) => {
  /** The method is not async, and returns `result` unchanged. */
  function jobsWith(result: unknown, options: object = {}): Type<{ run(): unknown }> {
    class Jobs {
      run(): unknown {
        return result;
      }
    }
    const lock = decorator('job', name === '@WithLock()' ? { ...options, onEveryReplica: true } : options);
    applyDecorators(Jobs.prototype, 'run', [Cron(DISTANT_PATTERN), lock as MethodDecorator]);
    return Jobs;
  }

  async function decoratorsInError(jobs: { run(): unknown }): Promise<unknown> {
    const error = await rejection(Promise.resolve(jobs.run()));
    return error.message.match(/@\w+\(\)/gu);
  }

  it.each([
    ['the method returns no promise', 'done', {}],
    ['the function for its metadata returns no string', Promise.resolve(), { metadata: () => 1 }],
  ])('if %s', async (_, result, options) => {
    const Jobs = jobsWith(result, options);
    const { app } = await startContext({ imports: [ScheduleModule.forRoot()], providers: [Jobs] });

    expect(await decoratorsInError(app.get(Jobs))).toEqual([name]);
  });

  it('if the lock service is a mock', async () => {
    const Jobs = jobsWith(Promise.resolve());
    const module = await startModule({ providers: [Jobs, { provide: RedisLockService, useValue: {} }] });

    expect(await decoratorsInError(module.get(Jobs))).toEqual([name]);
  });
});
