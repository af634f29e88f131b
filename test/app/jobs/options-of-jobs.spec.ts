import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Controller, Injectable, Post } from '@nestjs/common';
import { Cron, Interval, ScheduleModule } from '@nestjs/schedule';
import { LockBackendError, LockLostError, LockNotAcquiredError, OnOneReplica, WithLock } from 'nestjs-redis-lock';
import { LockTestControl, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { deferred } from '../../support/deferred.js';
import { eventually } from '../../support/eventually.js';
import { startHttpApp } from '../../support/http-app.js';
import { around, Fleet, lastTick, NAME, Retry, testingModules, type FleetInit } from './support/fleet.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';

const HOUR = 3_600_000;

const start = (count: number, init?: FleetInit): Promise<Fleet> => new Fleet(testingModules(), init).start(count);

afterEach(() => {
  jest.useRealTimers();
});

describe('the lease of a job', () => {
  it.each<[string, FleetInit, number]>([
    ['5 s by default', {}, 5_000],
    ["30 s with 'repeat'", { options: { catchUp: HOUR, onInterrupted: 'repeat' } }, 30_000],
    ['the ttl that the app has set for all locks', { module: { defaults: { ttl: 120_000 } } }, 120_000],
    ['not a shorter ttl of all locks', { module: { defaults: { ttl: 1_500 } } }, 5_000],
    ['its own ttl', { module: { defaults: { ttl: 120_000 } }, options: { ttl: 60_000 } }, 60_000],
  ])('is %s', async (_, init, ttl) => {
    jest.useFakeTimers();
    const fleet = await start(1, init);
    fleet.work = (lock) => lock.expiresAt - lock.acquiredAt;

    expect(Number(await fleet.replicas[0]!.call()) / ttl).toBeCloseTo(1, 1);
  });

  it("is renewed and released, whatever the module's defaults say", async () => {
    jest.useFakeTimers();
    const fleet = await start(1, { module: { defaults: { renew: false, minHold: HOUR } }, options: { ttl: 1_500 } });
    const finish = fleet.blockNextRun();
    const running = fleet.fire(lastTick());
    await jest.advanceTimersByTimeAsync(5_000);
    finish();
    await running;

    expect(fleet.outcomes).toEqual(['succeeded']);
    expect(await fleet.replicas[0]!.locks.inspect(NAME)).toBeNull();
  });
});

describe('the options of @WithLock() apply to a job', () => {
  it('metadata and label', async () => {
    const fleet = await start(1, { options: { metadata: ({ target }) => target, label: 'exports' } });
    fleet.work = (_, { locks }) => locks.inspect(NAME);

    expect(await fleet.replicas[0]!.call()).toMatchObject({ metadata: 'Jobs.run' });
    await eventually(() => fleet.events.length === 1);
    expect(fleet.events).toMatchObject([{ job: NAME, label: 'exports', durationMs: expect.any(Number) }]);
  });

  it('onBusy', async () => {
    const errors: unknown[] = [];
    const fleet = await start(2, { options: { onBusy: ({ error }) => errors.push(error) } });
    await fleet.fire(lastTick());
    expect(errors).toEqual([expect.any(LockNotAcquiredError)]);

    const strict = await fleet.add({ options: { onBusy: 'throw' } });
    strict.app.get(LockTestControl).busy(NAME);
    await expect(strict.call()).rejects.toThrow(LockNotAcquiredError);
  });

  it.each([
    ['missed: late', -HOUR],
    ['missed: clock', HOUR],
  ])("onBusy, but not to a tick that is '%s'", async (outcome, offset) => {
    const errors: unknown[] = [];
    const fleet = await start(1, { options: { onBusy: ({ error }) => errors.push(error) } });
    await fleet.fire(lastTick() + offset);

    expect(fleet.outcomes).toEqual([outcome]);
    expect(errors).toEqual([]);
  });

  it('onLost', async () => {
    const fleet = await start(1, { options: { onLost: 'reject' } });
    fleet.work = (_, { locks }) => locks.forceRelease(NAME);

    await expect(fleet.replicas[0]!.call()).rejects.toThrow(LockLostError);
  });

  it('maxHold, also under the lock of a caller, and a hung run releases its tick key', async () => {
    jest.useFakeTimers();
    const fleet = await start(1, { options: { maxHold: 100, ttl: 500 } });
    const replica = fleet.replicas[0]!;
    const due = lastTick();

    fleet.blockNextRun();
    void replica.fire(due);
    await jest.advanceTimersByTimeAsync(1_000);
    expect(await replica.locks.inspect(`${NAME}@${new Date(due).toISOString()}`)).toMatchObject({ isReleased: true });

    fleet.blockNextRun();
    void replica.locks.withLock(NAME, () => replica.call());
    await jest.advanceTimersByTimeAsync(1_000);
    expect(fleet.outcomes).toEqual(['failed', 'failed']);
  });

  it('signal', async () => {
    const abort = new AbortController();
    const { app, locks } = (await start(1)).replicas[0]!;
    app.get(LockTestControl).busy('report');

    const waiting = locks.runOnce('report', { due: new Date(), catchUp: HOUR, signal: abort.signal }, () => 1);
    await eventually(async () => (await locks.inspect('report'))?.waiting === 1);
    abort.abort(new Error('No longer wanted.'));
    await expect(waiting).rejects.toThrow('No longer wanted.');
  });
});

it('the log says that a late run catches up on its tick', async () => {
  const fleet = await start(1, { options: { catchUp: HOUR } });
  const due = lastTick() - 60_000;
  await fleet.fire(due);

  expect(fleet.log.at('log')).toContain(
    `Job "${NAME}" is catching up on the run scheduled for ${new Date(due).toISOString()}.`,
  );
});

it('with passThrough, a job runs although its lock is taken', async () => {
  const fleet = await new Fleet(() => RedisLockTestingModule.forRoot({ passThrough: true })).start(1);
  fleet.replicas[0]!.app.get(LockTestControl).busy(NAME);

  expect(await fleet.replicas[0]!.call()).toBe('done');
});

describe('while Redis is down', () => {
  async function startWithoutRedis(options: FleetInit['options']) {
    const fleet = await start(1, { options: { backendWait: 0, ...options } });
    const control = fleet.replicas[0]!.app.get(LockTestControl);
    control.fail();
    return { fleet, control, due: lastTick() };
  }

  it('ticks are missed, with one warning for each outage', async () => {
    const { fleet, control, due } = await startWithoutRedis({});
    for (const tick of [0, 1]) await fleet.fire(due + tick * 1_000);
    control.recover();
    await fleet.fire(due + 2_000);
    control.fail();
    await fleet.fire(due + 3_000);

    expect(fleet.outcomes).toEqual(['missed: backend', 'missed: backend', 'missed: backend', 'succeeded']);
    const warning = expect.stringMatching(/"export" has missed its tick.*Redis does not work.*Set catchUp/u);
    expect(fleet.log.at('warn', 'error')).toEqual([warning, warning]);
  });

  it('the latest tick waits for it with catchUp', async () => {
    const { fleet, control, due } = await startWithoutRedis({ catchUp: HOUR });
    const [first, second] = [fleet.fire(due), fleet.fire(due + 1_000)];
    await first;
    control.recover();
    await second;

    expect(fleet.events).toMatchObject([
      { outcome: 'missed', due },
      { outcome: 'succeeded', due: due + 1_000 },
    ]);
  });

  it('a tick waits no longer than catchUp', async () => {
    jest.useFakeTimers();
    const { locks } = (await startWithoutRedis({})).fleet.replicas[0]!;
    const outcome = locks.runOnce('report', { due: new Date(), catchUp: 300, backendWait: 0 }, () => 1);
    await jest.advanceTimersByTimeAsync(300);

    expect(await outcome).toEqual({ ran: false, reason: 'backend' });
  });

  it('a manual call throws', async () => {
    const { fleet } = await startWithoutRedis({});
    await expect(fleet.replicas[0]!.call()).rejects.toThrow(LockBackendError);
  });

  it("a tick throws with onBackendError: 'throw'", async () => {
    const { fleet, due } = await startWithoutRedis({ onBackendError: 'throw' });
    await fleet.fire(due);
    await eventually(() => fleet.log.at('error').some((line) => line.includes('Redis is down')));
  });

  it("a tick runs without its lock with onBackendError: 'run', and is not called missed", async () => {
    const { fleet, due } = await startWithoutRedis({ onBackendError: 'run' });
    await fleet.fire(due);

    expect(fleet.runs).toHaveLength(1);
    expect(fleet.log.at('warn')).toEqual([expect.stringContaining('Jobs.run runs WITHOUT its lock')]);
  });
});

describe('under @Interval(), a manual call', () => {
  const schedule = Interval(HOUR);

  it('counts as a tick, unless its caller holds the lock of the job', async () => {
    const replica = (await start(1, { schedule })).replicas[0]!;

    expect([await replica.call(), await replica.call()]).toEqual(['done', undefined]);
    expect(await replica.locks.withLock(NAME, () => replica.call())).toBe('done');
  });

  it('runs if it retries a failed run', async () => {
    const fleet = await start(1, { schedule, between: [Retry] });
    fleet.work = () => (fleet.runs.length < 3 ? Promise.reject(new Error('Not yet.')) : 'done');

    expect([await fleet.replicas[0]!.call(), await fleet.replicas[0]!.call()]).toEqual(['done', undefined]);
  });
});

describe('with waitForCompletion, a tick that cron withholds', () => {
  it.each([
    ['is reported', {}, ['missed: overlap', 'succeeded']],
    ['runs with catchUp', { catchUp: HOUR }, ['succeeded', 'succeeded']],
  ])('%s', async (_, options, outcomes) => {
    const fleet = await start(1, {
      schedule: Cron('* * * * * *', { disabled: true, waitForCompletion: true }),
      options,
    });
    const [due, finish] = [lastTick(), fleet.blockNextRun()];
    void fleet.fire(due);
    await eventually(() => fleet.runs.length === 1);
    void fleet.fire(due + 1_000);
    if (!('catchUp' in options)) await eventually(() => fleet.events.length === 1);
    finish();

    await eventually(() => fleet.events.length === 2);
    expect(fleet.outcomes).toEqual(outcomes);
  });
});

it('a replica that starts repeats an interrupted run, through the decorators above the job', async () => {
  let wrapped = 0;
  const count = around((call) => call().finally(() => (wrapped += 1)));
  const options = { catchUp: HOUR, onInterrupted: 'repeat' } as const;
  const fleet = await start(1, { schedule: Cron(new Date(Date.now() + HOUR), { disabled: true }), options });
  const { app, locks } = fleet.replicas[0]!;
  const started = deferred();
  void locks.runOnce(NAME, { due: new Date(), ...options }, () => new Promise(() => started.resolve()));
  await started.promise;
  await app.close();

  fleet.work = () => Promise.reject(new Error('The disk is full.'));
  await fleet.add({ schedule: Cron(DISTANT_PATTERN), between: [count] });
  await eventually(() => fleet.log.at('error').length > 0);
  expect(wrapped).toBe(1);
  expect(fleet.log.at('error')).toEqual(['Job "export" threw an error: The disk is full.']);
});

it('a replica that shuts down leaves its ticks to the others', async () => {
  const results: unknown[] = [];
  const fleet = await start(0);
  @Injectable()
  class AtShutdown {
    async beforeApplicationShutdown(): Promise<void> {
      results.push(await fleet.replicas[0]!.locks.runOnce('report', { due: new Date() }, () => 1));
    }
  }
  await (await fleet.add({}, [AtShutdown])).app.close();

  expect(results).toEqual([{ ran: false, reason: 'closed' }]);
});

it('a route that holds the lock of a job runs it, and answers 409 while it runs', async () => {
  const [started, finish] = [deferred(), deferred()];
  @Injectable()
  class Exports {
    @Cron(DISTANT_PATTERN)
    @OnOneReplica(NAME)
    async run(): Promise<string> {
      started.resolve();
      await finish.promise;
      return 'exported';
    }
  }
  @Controller()
  class Admin {
    constructor(private readonly exports: Exports) {}

    @Post('export')
    @WithLock(NAME, { wait: 0 })
    trigger(): Promise<string> {
      return this.exports.run();
    }
  }
  const { url } = await startHttpApp({
    imports: [ScheduleModule.forRoot()],
    controllers: [Admin],
    providers: [Exports],
  });

  const first = fetch(`${url}/export`, { method: 'POST' });
  await started.promise;
  expect((await fetch(`${url}/export`, { method: 'POST' })).status).toBe(409);
  finish.resolve();
  expect(await (await first).text()).toBe('exported');
});

it('runOnce() passes on the error of another lock that the job throws, and does not run the job again', async () => {
  const { locks } = (await start(1)).replicas[0]!;
  const error = new LockBackendError('Another Redis is down.', {});
  let runs = 0;
  const running = locks.runOnce('report', { due: new Date(), catchUp: HOUR }, () => {
    runs += 1;
    throw error;
  });

  await expect(running).rejects.toBe(error);
  expect(runs).toBe(1);
});

it('withLock() and lead() take their options after the function too', async () => {
  const { locks } = (await start(1)).replicas[0]!;
  const abort = new AbortController();
  const seen: unknown[] = [];
  const look = async (): Promise<void> => {
    seen.push((await locks.inspect('a'))?.metadata);
    abort.abort();
  };

  await locks.lead('a', look, { metadata: 'led', signal: abort.signal });
  await locks.withLock('a', look, { metadata: 'held' });
  expect(seen).toEqual(['led', 'held']);
});
