// A scheduler may call a job more than once for one tick. Only a call from the app's own code is a manual call.
import { AsyncResource } from 'node:async_hooks';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import {
  applyDecorators as compose,
  Injectable,
  type DynamicModule,
  type ModuleMetadata,
  type Provider,
  type Type,
} from '@nestjs/common';
import { Cron, Interval, ScheduleModule, SchedulerRegistry, Timeout } from '@nestjs/schedule';
import { CronJob } from 'cron';
import { OnOneReplica, RedisLockService } from 'nestjs-redis-lock';
import { LockTestServer, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { applyDecorators } from '../../support/apply-decorators.js';
import { cleanUp } from '../../support/clean-up.js';
import { RecordingLogger } from '../../support/recording-logger.js';
import { startModule } from '../../support/start-module.js';
import { MINUTE, pass, SECOND } from './support/fake-time.js';
import { around, Retry } from './support/fleet.js';

type JobClass = Type<{ run(): Promise<unknown> }>;
type Wiring = (Jobs: JobClass) => ModuleMetadata;

let server: LockTestServer;
let log: RecordingLogger;
let runs: number;
let work: () => unknown;

beforeEach(() => {
  jest.useFakeTimers({ now: new Date('2030-01-01T12:00:00.500Z') });
  [server, log, runs, work] = [new LockTestServer(), new RecordingLogger(), 0, () => 'done'];
});

afterEach(() => void jest.useRealTimers());

function run(): unknown {
  runs += 1;
  return work();
}

async function startReplica(schedule: MethodDecorator, wiring: Wiring = (Jobs) => ({ providers: [Jobs] })) {
  @Injectable()
  class Jobs {
    async run(): Promise<unknown> {
      return run();
    }
  }
  applyDecorators(Jobs.prototype, 'run', [schedule, OnOneReplica('job') as MethodDecorator]);

  const { imports = [], providers = [] } = wiring(Jobs);
  const lockModule = RedisLockTestingModule.forRoot({ server });
  const app = await startModule({ imports: [lockModule, ScheduleModule.forRoot(), ...imports], providers }, log);
  return { app, call: () => app.get(Jobs).run() };
}

const moduleWith = (metadata: ModuleMetadata): DynamicModule => ({ module: class Feature {}, ...metadata });

const twoSchedulers: Wiring = (Jobs) => ({ imports: [ScheduleModule.forRoot()], providers: [Jobs] });

describe.each<[string, Wiring]>([
  ['two schedulers', twoSchedulers],
  [
    'a second scheduler from forRootAsync()',
    (Jobs) => ({ imports: [ScheduleModule.forRootAsync({ useFactory: async () => ({}) })], providers: [Jobs] }),
  ],
  [
    'a second scheduler that runs nothing',
    (Jobs) => ({
      imports: [ScheduleModule.forRoot({ cronJobs: false, intervals: false, timeouts: false })],
      providers: [Jobs],
    }),
  ],
  ['an alias', (Jobs) => ({ providers: [Jobs, { provide: 'alias', useExisting: Jobs }] })],
  [
    'a factory that returns it again',
    (Jobs) => ({ providers: [Jobs, { provide: 'again', inject: [Jobs], useFactory: (jobs: unknown) => jobs }] }),
  ],
])('a job with %s', (_, wiring) => {
  it.each([
    ['@Cron()', () => Cron('* * * * *'), 3],
    ['@Interval()', () => Interval(MINUTE), 3],
    ['@Timeout()', () => Timeout(MINUTE), 1],
  ])('runs each tick of %s once on three replicas', async (_name, schedule, ticks) => {
    for (let replica = 0; replica < 3; replica += 1) await startReplica(schedule(), wiring);
    await pass(3 * MINUTE + SECOND);

    expect(runs).toBe(ticks);
    expect(log.at('warn', 'error')).toEqual([]);
  });

  it.each([
    ['right after the tick of @Cron()', () => Cron('* * * * *'), 0],
    ['two seconds after the tick of @Timeout()', () => Timeout(MINUTE), 2 * SECOND],
  ])('runs manual calls %s', async (_name, schedule, delay) => {
    const { call } = await startReplica(schedule(), wiring);
    await pass(MINUTE + delay);

    expect([await call(), await call(), runs]).toEqual(['done', 'done', 3]);
  });
});

it.each<[string, (Jobs: JobClass) => Provider[]]>([
  ['subclasses', (Jobs) => [class Orders extends Jobs {}, class Prices extends Jobs {}]],
  ['values', (Jobs) => ['eu', 'us'].map((provide) => ({ provide, useValue: new Jobs() }))],
  ['factories', (Jobs) => ['eu', 'us'].map((provide) => ({ provide, useFactory: () => new Jobs() }))],
  ['tokens', (Jobs) => [Jobs, { provide: 'copy', useClass: Jobs }]],
])('two %s with the same job stop the start, because their work may differ', async (_, providersOf) => {
  const started = startReplica(Timeout(MINUTE), (Jobs) => ({ providers: providersOf(Jobs) }));
  await expect(started).rejects.toThrow(/job name "job"/u);
});

describe('a @Timeout()', () => {
  it('runs once with a timer that no scheduler accounts for', async () => {
    for (let replica = 0; replica < 3; replica += 1) {
      const { call } = await startReplica(Timeout(MINUTE));
      setTimeout(() => void call(), MINUTE);
    }
    await pass(2 * MINUTE);
    expect(runs).toBe(1);
  });

  it('runs each further call that a run has scheduled', async () => {
    const { call } = await startReplica(Timeout(MINUTE));
    // Unlike a real timer, a fake one does not keep the async context.
    work = () =>
      runs < 5 &&
      setTimeout(
        AsyncResource.bind(() => void call()),
        100,
      );
    await pass(2 * MINUTE);
    expect(runs).toBe(5);
  });

  it('runs once with two schedulers, below a decorator that takes 5 s', async () => {
    const Slow = around((call) => new Promise((resolve) => setTimeout(resolve, 5 * SECOND)).then(call));
    for (let replica = 0; replica < 3; replica += 1) await startReplica(compose(Slow, Timeout(MINUTE)), twoSchedulers);
    await pass(2 * MINUTE);
    expect(runs).toBe(1);
  });

  it('runs manual calls shortly before its timer, and then its tick', async () => {
    const { call } = await startReplica(Timeout(MINUTE));
    await pass(MINUTE - 2 * SECOND);
    expect([await call(), await call()]).toEqual(['done', 'done']);

    await pass(MINUTE);
    expect(runs).toBe(3);
  });

  it('runs again if a decorator retries it', async () => {
    work = () => (runs < 3 ? Promise.reject(new Error('no database')) : 'done');
    for (let replica = 0; replica < 3; replica += 1) await startReplica(compose(Retry, Timeout(MINUTE)), twoSchedulers);
    await pass(2 * MINUTE);
    expect(runs).toBe(3);
  });
});

it('a named @Timeout() with two schedulers runs once, and a manual call runs too', async () => {
  await startReplica(Timeout('warm-up', MINUTE), twoSchedulers);
  const { call } = await startReplica(Timeout('warm-up', MINUTE), twoSchedulers);
  await pass(MINUTE + 2 * SECOND);
  expect([await call(), runs]).toEqual(['done', 2]);
});

it("a manual call runs after a decorator has dropped the second timer's call", async () => {
  let running: Promise<unknown> | undefined;
  const SingleFlight = around((call) => (running ??= call().finally(() => (running = undefined))));
  const { call } = await startReplica(compose(SingleFlight, Timeout(MINUTE)), twoSchedulers);
  jest.advanceTimersByTime(MINUTE);
  await pass(2 * SECOND);

  expect([await call(), runs]).toEqual(['done', 2]);
});

it('an instance whose method has lost its schedule does not use up a manual call', async () => {
  const { call } = await startReplica(Timeout(MINUTE), (Jobs) => ({
    providers: [Jobs, { provide: 'stub', useValue: Object.assign(new Jobs(), { run: () => undefined }) }],
  }));
  await pass(MINUTE + 2 * SECOND);
  expect([await call(), runs]).toEqual(['done', 2]);
});

describe('if the second scheduler starts 5 s later', () => {
  const slowStart = { provide: 'slow', useValue: { onApplicationBootstrap: () => pass(5 * SECOND) } };
  const wiring: Wiring = (Jobs) => ({
    imports: [moduleWith({ providers: [slowStart] }), { ...ScheduleModule.forRoot(), global: false }],
    providers: [Jobs],
  });

  it('a @Timeout() runs once', async () => {
    await startReplica(Timeout(MINUTE), wiring);
    await pass(2 * MINUTE);
    expect(runs).toBe(1);
  });

  it('its timer retries a failed @Interval() once, and the app can retry it too', async () => {
    const { call } = await startReplica(Interval(MINUTE), wiring);
    work = () => Promise.reject(new Error('no database'));
    await pass(2 * MINUTE + 10 * SECOND);
    expect(runs).toBe(4);

    work = () => 'done';
    expect(await call()).toBe('done');
  });
});

describe('if cron fires twice, because the process stalled while it calculated the next tick,', () => {
  const EVERY_TEN_SECONDS = '*/10 * * * * *';
  const later = (call: () => Promise<unknown>) => new Promise((resolve) => setTimeout(resolve, 1)).then(call);
  const Later = around(later);

  /** Resolves after the stall. Two ticks have passed by then, and both calls have the later one as their date. */
  async function stall(cronJob: CronJob): Promise<void> {
    const warn = jest.spyOn(console, 'warn').mockImplementation(() => undefined);
    cleanUp(() => warn.mockRestore());
    const dates: unknown[] = [];
    cronJob.addCallback(() => void dates.push(cronJob.lastDate()));

    const next = cronJob.cronTime.sendAt().plus({ seconds: 10 });
    jest.spyOn(cronJob.cronTime, 'sendAt').mockImplementationOnce((() => {
      jest.setSystemTime(next.toMillis() + 5);
      return next;
    }) as never);
    await pass(11 * SECOND);

    expect([dates.length, new Set(dates).size]).toEqual([2, 1]);
  }

  it('a method runs once, and a manual call still runs', async () => {
    const { app, call } = await startReplica(Cron(EVERY_TEN_SECONDS, { name: 'job' }));
    await stall(app.get(SchedulerRegistry).getCronJob('job'));

    expect([runs, await call()]).toEqual([1, 'done']);
  });

  it('a method below a decorator that awaits runs once, and a manual call still runs', async () => {
    const { app, call } = await startReplica(compose(Later, Cron(EVERY_TEN_SECONDS, { name: 'job' })));
    await stall(app.get(SchedulerRegistry).getCronJob('job'));
    expect(runs).toBe(1);

    await Promise.all([call(), pass(SECOND)]);
    expect(runs).toBe(2);
  });

  it.each([
    ['at once', (call: () => Promise<unknown>) => call()],
    ['after an await', later],
  ])('runOnce() that is called %s runs once', async (_, wrap) => {
    const locks = (await startModule({ imports: [RedisLockTestingModule.forRoot()] }, log)).get(RedisLockService);
    const onTick = (): void => void wrap(() => locks.runOnce('job', { due: cronJob }, run));
    const cronJob: CronJob = new CronJob(EVERY_TEN_SECONDS, onTick, null, true);
    await pass(10 * SECOND);
    await stall(cronJob);

    expect(runs).toBe(2);
  });

  it('an added job runs once, and fireOnTick() still runs it', async () => {
    const app = await startModule({ imports: [RedisLockTestingModule.forRoot()] }, log);
    const cronJob = new CronJob(EVERY_TEN_SECONDS, () => {});
    app.get(RedisLockService).addJob('job', cronJob, {}, run);
    await stall(cronJob);
    expect(runs).toBe(1);

    await Promise.all([cronJob.fireOnTick(), pass(SECOND)]);
    expect(runs).toBe(2);
  });
});

it('a call in the same turn as an ordinary tick of cron is manual', async () => {
  const { call } = await startReplica(Cron('* * * * *'));
  jest.advanceTimersByTime(MINUTE);
  await Promise.all([call(), pass(SECOND)]);

  expect(runs).toBe(2);
});
