import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Controller, Get, Injectable } from '@nestjs/common';
import { Cron, Interval, ScheduleModule, SchedulerRegistry } from '@nestjs/schedule';
import { CronTime } from 'cron';
import { CurrentLock, OnOneReplica, type Lock } from 'nestjs-redis-lock';
import { LockTestControl } from 'nestjs-redis-lock/testing';
import { deferred } from '../../support/deferred.js';
import { eventually } from '../../support/eventually.js';
import { startFaultProxy } from '../../support/fault-proxy.js';
import { startHttpApp } from '../../support/http-app.js';
import { startRedis } from '../../support/redis-server.js';
import { Fleet, lastTick, modulesOn, NAME, testingModules, type FleetInit } from './support/fleet.js';

const HOUR = 3_600_000;
const CATCH_UP = { catchUp: 6 * HOUR };
const REPEAT = { ...CATCH_UP, onInterrupted: 'repeat' } as const;
const nightly = (options = {}): MethodDecorator => Cron('0 3 * * *', { timeZone: 'UTC', ...options });

const pass = (ms: number): Promise<void> => jest.advanceTimersByTimeAsync(ms);

/** A fleet whose first replica starts at two in the morning, under fake timers. */
async function startAtNight(init: FleetInit): Promise<Fleet> {
  jest.useFakeTimers({ now: new Date('2030-01-01T02:00:00Z') });
  const fleet = await new Fleet(testingModules(), init).start(1);
  await pass(0);
  return fleet;
}

async function stopAll(fleet: Fleet): Promise<void> {
  for (const { app } of fleet.replicas.splice(0)) await app.close();
}

afterEach(() => {
  jest.useRealTimers();
});

describe('after a tick for which all replicas were down,', () => {
  async function missTick(init: FleetInit): Promise<Fleet> {
    const fleet = await startAtNight({ schedule: nightly({ name: 'job' }), options: CATCH_UP, ...init });
    await stopAll(fleet);
    await pass(2 * HOUR);
    return fleet;
  }

  it.each([
    ['catches up on it', CATCH_UP, 'succeeded'],
    ['reports it', {}, 'missed: down'],
  ])('a script leaves it to the server, which %s after catchUpDelay', async (_, options, outcome) => {
    const fleet = await missTick({ options, module: { catchUpDelay: 5_000 } });

    await fleet.add();
    await pass(4_999);
    await stopAll(fleet);
    expect(fleet.outcomes).toEqual([]);

    await fleet.add();
    await pass(5_000);
    expect(fleet.outcomes).toEqual([outcome]);
  });

  it('an app with catchUpDelay: Infinity leaves it alone', async () => {
    const fleet = await missTick({});
    await fleet.add({ module: { catchUpDelay: Infinity } });
    await pass(HOUR);

    expect(fleet.outcomes).toEqual([]);
  });

  it('a job that the app stops in the meantime does not run', async () => {
    const fleet = await missTick({ module: { catchUpDelay: 5_000 } });
    void (await fleet.add()).cronJob.stop();
    await pass(HOUR);

    expect(fleet.outcomes).toEqual([]);
  });

  it('a job that gets its real pattern after the start runs', async () => {
    const fleet = await missTick({ module: { catchUpDelay: 5_000 } });
    const { cronJob } = await fleet.add({ schedule: Cron('0 0 29 2 *', { timeZone: 'UTC' }) });
    await pass(500);
    cronJob.setTime(new CronTime('0 3 * * *', 'UTC'));
    await pass(5_000);

    expect(fleet.outcomes).toEqual(['succeeded']);
  });
});

it('a new replica runs a tick that an old one has claimed but not begun, even without catchUp', async () => {
  const fleet = await startAtNight({ schedule: nightly(), options: { ttl: 3_000 }, module: { catchUpDelay: 0 } });
  const { app, locks } = fleet.replicas[0]!;
  const control = app.get(LockTestControl);
  await pass(HOUR - 1_000);

  // The old replica records the start of its run. Before it calls the job, its lease ends and it shuts down.
  const { records } = locks.internals.store;
  const write = records.write.bind(records);
  jest.spyOn(records, 'write').mockImplementationOnce(async (start) => {
    const outcome = await write(start);
    control.fail();
    await new Promise((resolve) => setTimeout(resolve, 4_000));
    control.recover();
    void app.close();
    return outcome;
  });
  await pass(10_000);
  expect(fleet.runs).toEqual([]);

  const successor = await fleet.add();
  await pass(1_000);
  expect(fleet.runs.map((replica) => replica === successor)).toEqual([true]);
});

describe('a daily interval', () => {
  const daily = Interval('poll', 24 * HOUR);

  it.each([
    ['keeps its rhythm with catchUp', CATCH_UP, ['succeeded', 'succeeded', 'succeeded']],
    ['is reported after two periods without catchUp', {}, ['missed: down']],
  ])('that is deployed twice a day %s', async (_, options, outcomes) => {
    const fleet = await startAtNight({ schedule: daily, options });
    for (let deploy = 0; deploy < 6; deploy += 1) {
      await pass(13 * HOUR);
      await stopAll(fleet);
      await fleet.add();
    }
    await pass(0);

    expect(fleet.outcomes).toEqual(outcomes);
  });

  it('follows a shorter period at once', async () => {
    const fleet = await startAtNight({ schedule: daily });
    await pass(24 * HOUR);
    await stopAll(fleet);

    await fleet.start(2, { schedule: Interval(HOUR) });
    await pass(3 * HOUR);
    expect(fleet.runs).toHaveLength(1 + 3);
    expect(fleet.warnings).toEqual([]);
  });

  it('is not caught up after the app has deleted it', async () => {
    const fleet = await startAtNight({ schedule: daily, options: CATCH_UP });
    fleet.replicas[0]!.app.get(SchedulerRegistry).deleteInterval('poll');
    await pass(25 * HOUR);

    expect(fleet.runs).toEqual([]);
  });
});

describe("a run with 'repeat'", () => {
  it('is repeated if it fails because the app has closed its database in onModuleDestroy()', async () => {
    const query = deferred();
    @Injectable()
    class Database {
      onModuleDestroy(): void {
        query.reject(new Error('Connection is closed.'));
      }
    }
    const fleet = new Fleet(testingModules(), { options: REPEAT, module: { shutdownGrace: HOUR } });
    const [first, second] = [await fleet.add({}, [Database]), await fleet.add()];
    fleet.work = (_, replica) => (replica === first ? query.promise : 'done');

    const due = lastTick();
    void first.fire(due);
    await eventually(() => fleet.runs.length === 1);
    await Promise.all([second.fire(due), first.app.close()]);

    expect(fleet.outcomes).toEqual(['interrupted', 'succeeded']);
  });

  it('is repeated by the only replica, after the job has returned, and only once after a crash', async () => {
    const fleet = await startAtNight({ schedule: nightly(), options: REPEAT });
    const control = fleet.replicas[0]!.app.get(LockTestControl);
    const loseLease = async (): Promise<void> => {
      control.fail();
      await pass(40_000);
      control.recover();
      await pass(40_000);
    };

    const finishFirst = fleet.blockNextRun();
    await pass(HOUR);
    await loseLease();
    expect(fleet.runs).toHaveLength(1);

    const finishSecond = fleet.blockNextRun();
    finishFirst();
    await pass(1_000);
    await loseLease();
    finishSecond();
    await pass(HOUR);

    expect(fleet.events.map(({ outcome, attempt }) => `${outcome} ${attempt}`)).toEqual([
      'interrupted 1',
      'interrupted 2',
    ]);
    const warnings = fleet.warnings.filter((line) => line.includes('was interrupted'));
    expect(warnings).toEqual([expect.stringContaining('begins again'), expect.stringContaining('crashed twice')]);
  });

  it('is not announced again if catchUp is over', async () => {
    const fleet = await startAtNight({ schedule: nightly(), options: { ...REPEAT, catchUp: 60_000 } });
    fleet.blockNextRun();
    await pass(2 * HOUR);
    await stopAll(fleet);

    expect(fleet.warnings).toEqual([expect.stringContaining('catchUp has expired')]);
  });

  it('is not repeated after a forced release that its holder does not hear of', async () => {
    const server = await startRedis();
    const proxy = await startFaultProxy(server.port);
    const fleet = new Fleet(modulesOn(server.url), { options: REPEAT });
    const [holder, other] = [await fleet.add({ module: { connection: proxy.url } }), await fleet.add()];
    fleet.blockNextRun();

    const due = lastTick();
    void holder.fire(due);
    await eventually(() => fleet.runs.length === 1);
    const standby = other.fire(due);
    await eventually(async () => (await other.locks.inspect(NAME))?.waiting === 1);
    proxy.set('black-hole');
    await other.locks.forceRelease(NAME);
    await standby;

    expect(fleet.runs).toHaveLength(1);
    proxy.set('forward');
    proxy.cut();
  });
});

it.each([
  ['backendWait', { backendWait: 3_000 }, 3_000],
  ['catchUp', { catchUp: 10_000 }, 10_000],
])('a tick runs if Redis is back shortly before the end of %s', async (_, options, limit) => {
  const fleet = await startAtNight({ schedule: nightly(), options });
  const control = fleet.replicas[0]!.app.get(LockTestControl);
  await pass(HOUR - 1_000);
  control.fail();
  await pass(1_000 + limit - 200);

  control.recover();
  await pass(1_000);
  expect(fleet.outcomes).toEqual(['succeeded']);
});

it('the retries for the end of a run do not pile up during a long outage', async () => {
  const fleet = await startAtNight({ schedule: nightly() });
  fleet.blockNextRun();
  await pass(HOUR);
  const control = fleet.replicas[0]!.app.get(LockTestControl);
  control.fail();

  await pass(60_000);
  const timers = jest.getTimerCount();
  await pass(60_000);
  expect(jest.getTimerCount()).toBeLessThanOrEqual(timers);

  control.recover();
  await pass(60_000);
  expect(fleet.outcomes).toEqual(['interrupted']);
});

describe('a Date that comes after a later one', () => {
  async function runOutOfOrder(options: object) {
    const fleet = await new Fleet(testingModules()).start(1);
    const { locks } = fleet.replicas[0]!;
    const now = Date.now();
    const run = (ago: number): Promise<unknown> =>
      locks.runOnce('report', { due: new Date(now - ago), ...options }, () => ago);

    return { fleet, results: [await run(2_000), await run(0), await run(1_000), await run(1_000), await run(2_000)] };
  }
  const ran = (result: number) => ({ ran: true, result });
  const skipped = (reason: string) => ({ ran: false, reason });

  it('runs once without catchUp', async () => {
    const { fleet, results } = await runOutOfOrder({});

    expect(results).toEqual([ran(2_000), ran(0), ran(1_000), skipped('elsewhere'), skipped('elsewhere')]);
    expect(fleet.warnings).toEqual([]);
  });

  it('is late with catchUp, unless it has run', async () => {
    const { fleet, results } = await runOutOfOrder(CATCH_UP);

    expect(results).toEqual([ran(2_000), ran(0), skipped('late'), skipped('late'), skipped('elsewhere')]);
    expect(fleet.warnings).toEqual([expect.stringMatching(/"report" has missed.*later tick.*arrived first/u)]);
  });
});

it('a job runs with one warning if the clock of Redis is far behind', async () => {
  const fleet = await new Fleet(modulesOn((await startRedis()).url)).start(1);
  const realNow = Date.now;
  const ahead = jest.spyOn(Date, 'now').mockImplementation(() => realNow() + 90_000);
  try {
    const due = lastTick();
    for (const tick of [due - 1_000, due]) await fleet.fire(tick);
  } finally {
    ahead.mockRestore();
  }

  expect(fleet.outcomes).toEqual(['succeeded', 'succeeded']);
  expect(fleet.warnings).toEqual([expect.stringMatching(/Redis clock is \d+ s behind/u)]);
});

it('a job that is a route too runs for each request, with its lock', async () => {
  @Controller()
  class Poll {
    @Get('poll')
    @Interval(HOUR)
    @OnOneReplica(NAME)
    async run(@CurrentLock() lock: Lock): Promise<string> {
      return lock.key;
    }
  }
  const { url } = await startHttpApp({ imports: [ScheduleModule.forRoot()], controllers: [Poll] });
  const request = async (): Promise<string> => (await fetch(`${url}/poll`)).text();

  expect([await request(), await request()]).toEqual([NAME, NAME]);
});
