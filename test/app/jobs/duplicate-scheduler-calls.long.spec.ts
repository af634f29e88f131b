// A scheduler may call a job more than once for one tick. Only a call from the app's own code is a manual call.
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import {
  applyDecorators as compose,
  Inject,
  Injectable,
  type DynamicModule,
  type ModuleMetadata,
  type Provider,
  type Type,
} from '@nestjs/common';
import { ModuleRef } from '@nestjs/core';
import { Cron, Interval, ScheduleModule, SchedulerRegistry, Timeout } from '@nestjs/schedule';
import { CronJob } from 'cron';
import { OnOneReplica, RedisLockService } from 'nestjs-redis-lock';
import { LockTestServer, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { applyDecorators } from '../../support/apply-decorators.js';
import { cleanUp } from '../../support/clean-up.js';
import { RecordingLogger } from '../../support/recording-logger.js';
import { startModule } from '../../support/start-module.js';
import { MINUTE, pass, SECOND } from './support/fake-time.js';
import { around } from './support/fleet.js';

type JobClass = Type<{ run(): Promise<unknown> }>;
type Wiring = (Jobs: JobClass) => ModuleMetadata;

let server: LockTestServer;
let log: RecordingLogger;
let runs: number;
let ranOn: object[];
let work: () => unknown;

beforeEach(() => {
  jest.useFakeTimers({ now: new Date('2030-01-01T12:00:00.500Z') });
  [server, log, runs, ranOn, work] = [new LockTestServer(), new RecordingLogger(), 0, [], () => 'done'];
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
      ranOn.push(this);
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
const twoModules: Wiring = (Jobs) => ({ imports: [moduleWith({ providers: [Jobs] })], providers: [Jobs] });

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
  ['its class in two modules', twoModules],
  [
    'two schedulers and its class in two modules',
    (Jobs) => ({ imports: [ScheduleModule.forRoot(), moduleWith({ providers: [Jobs] })], providers: [Jobs] }),
  ],
  ['its class under a second token', (Jobs) => ({ providers: [Jobs, { provide: 'copy', useClass: Jobs }] })],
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
    expect(log.at('warn', 'error').filter((line) => !line.includes('Jobs.run'))).toEqual([]);
  });

  it.each([
    ['@Cron()', () => Cron('* * * * *')],
    ['@Timeout()', () => Timeout(MINUTE)],
  ])('runs manual calls right after the tick of %s', async (_name, schedule) => {
    const { call } = await startReplica(schedule(), wiring);
    await pass(MINUTE);

    expect([await call(), await call(), runs]).toEqual(['done', 'done', 3]);
  });
});

it('the app is warned of a class in two modules, and names its method once', async () => {
  await startReplica(Timeout(MINUTE), twoModules);
  expect(log.at('warn').map((line) => line.match(/Jobs\.run/gu))).toEqual([['Jobs.run']]);
});

it.each<[string, (Jobs: JobClass) => Provider[]]>([
  ['subclasses', (Jobs) => [class Orders extends Jobs {}, class Prices extends Jobs {}]],
  ['values', (Jobs) => ['eu', 'us'].map((provide) => ({ provide, useValue: new Jobs() }))],
  ['factories', (Jobs) => ['eu', 'us'].map((provide) => ({ provide, useFactory: () => new Jobs() }))],
  [
    'classes, of which one is listed twice,',
    (Jobs) => [Jobs, class Prices extends Jobs {}, { provide: 'copy', useClass: Jobs }],
  ],
])('two %s that have the same @Timeout() both run, because their work may differ', async (_, providersOf) => {
  await startReplica(Timeout(MINUTE), (Jobs) => ({ providers: providersOf(Jobs) }));
  await pass(2 * MINUTE);
  expect(new Set(ranOn).size).toBe(providersOf(class {} as JobClass).length);
});

it('each registration of a dynamic module runs its @Timeout(), because their options may differ', async () => {
  class Tenant {}
  const register = (Jobs: JobClass, useValue: string) => ({
    module: Tenant,
    providers: [Jobs, { provide: 'region', useValue }],
  });
  await startReplica(Timeout(MINUTE), (Jobs) => ({ imports: [register(Jobs, 'eu'), register(Jobs, 'us')] }));
  await pass(2 * MINUTE);
  expect(new Set(ranOn).size).toBe(2);
});

describe('a @Timeout() whose class is in two modules', () => {
  type Injection = (Jobs: JobClass) => void;
  const intoConstructor: Injection = (Jobs) => Inject('table')(Jobs, undefined, 0);
  const intoProperty: Injection = (Jobs) => Inject('table')(Jobs.prototype, 'table');
  const tableOf = (useValue: string): Provider => ({ provide: 'table', useValue });

  it.each<[string, Injection]>([
    ['its constructor', intoConstructor],
    ['a property', intoProperty],
    ['ModuleRef', (Jobs) => Inject(ModuleRef)(Jobs, undefined, 0)],
  ])('runs on both instances if each gets a provider of its own module through %s', async (_, inject) => {
    await startReplica(Timeout(MINUTE), (Jobs) => {
      inject(Jobs);
      return { imports: ['users', 'orders'].map((table) => moduleWith({ providers: [Jobs, tableOf(table)] })) };
    });
    await pass(2 * MINUTE);
    expect(new Set(ranOn).size).toBe(2);
  });

  it.each([
    ['their constructor', intoConstructor],
    ['a property', intoProperty],
  ])('runs once if both instances get the same provider through %s', async (_, inject) => {
    const tables = moduleWith({ providers: [tableOf('users')], exports: ['table'] });
    await startReplica(Timeout(MINUTE), (Jobs) => {
      inject(Jobs);
      return { imports: [1, 2].map(() => moduleWith({ imports: [tables], providers: [Jobs] })) };
    });
    await pass(2 * MINUTE);
    expect(runs).toBe(1);
  });
});

it('a named @Timeout() with two schedulers runs once, and a manual call runs too', async () => {
  await startReplica(Timeout('warm-up', MINUTE), twoSchedulers);
  const { call } = await startReplica(Timeout('warm-up', MINUTE), twoSchedulers);
  await pass(MINUTE);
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
  await pass(MINUTE);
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

  it('its timer does not repeat a failed @Interval(), but the app can', async () => {
    const { call } = await startReplica(Interval(MINUTE), wiring);
    work = () => Promise.reject(new Error('no database'));
    await pass(2 * MINUTE + 10 * SECOND);
    expect(runs).toBe(2);

    work = () => 'done';
    expect(await call()).toBe('done');
  });
});

describe('if cron fires twice, because the process stalled while it calculated the next tick,', () => {
  const EVERY_TEN_SECONDS = '*/10 * * * * *';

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
