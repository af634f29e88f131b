import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Controller, Get, Injectable, Post } from '@nestjs/common';
import { Cron, Interval, ScheduleModule, Timeout } from '@nestjs/schedule';
import { CurrentLock, OnOneReplica, WithLock, type Lock } from 'nestjs-redis-lock';
import { deferred } from '../../support/deferred.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';
import { startHttpApp } from '../../support/http-app.js';
import { HOUR, nightly, pass, startAtNight, THREE } from './support/fake-time.js';
import { around, NAME, Retry, startReplicas } from './support/fleet.js';

afterEach(() => void jest.useRealTimers());

describe('runNow()', () => {
  it.each([
    ['@Cron()', nightly],
    ['@Interval()', () => Interval(HOUR)],
    ['@Timeout()', () => Timeout(HOUR)],
  ])('runs a job under %s each time, and leaves its tick alone', async (_, schedule) => {
    const { fleet, seen, first } = await startAtNight(2, { schedule: schedule() });
    await pass(HOUR - 1);
    const results = [await first.locks.runNow(NAME), await first.locks.runNow(NAME)];
    await pass(1);

    expect(results).toEqual([1, 2].map(() => ({ ran: true, result: 'done' })));
    expect(seen).toMatchObject([{ trigger: 'hand' }, { trigger: 'hand' }, { trigger: 'schedule' }]);
    expect(fleet.warnings).toEqual([]);
  });

  it('runs a failed tick again, through decorators that wait and retry', async () => {
    const later = around((call) => Promise.resolve().then(call));
    const { fleet, seen, first } = await startAtNight(1, { between: [later, Retry] });
    const { work } = fleet;
    fleet.work = () => Promise.reject(new TypeError('The disk is full.'));
    await pass(2 * HOUR);

    fleet.work = (lock, replica) => (work(lock, replica) && seen.length < 2 ? Promise.reject(new Error()) : 'done');
    await first.locks.runNow(NAME, { due: THREE });

    expect(seen).toEqual([1, 2].map(() => ({ due: THREE, attempt: 1, trigger: 'hand' })));
    const lastRun = await first.locks.lastRun(NAME);
    expect(lastRun).toMatchObject({ due: THREE.getTime(), state: 'succeeded' });
    expect(lastRun).not.toHaveProperty('error');
  });

  it('resolves with the reason for not running, whatever onBusy says, and waits up to its wait option', async () => {
    const { fleet, first } = await startAtNight(1, { options: { onBusy: 'throw' } });
    const finish = fleet.blockNextRun();
    await pass(HOUR);

    const calls = [first.locks.runNow(NAME), first.locks.runNow(NAME, { wait: '1m' })];
    await pass(30_000);
    finish();
    expect(await Promise.all(calls)).toEqual([
      { ran: false, reason: 'overlap' },
      { ran: true, result: 'done' },
    ]);
  });

  it.each<[string, object, RegExp]>([
    ['exprot', {}, /"exprot": this app has no such job; pass one of "export"/u],
    [NAME, { due: '2030-01-01' }, /"due" is "2030-01-01": pass the scheduled time as a Date/u],
    [NAME, { due: new Date(NaN) }, /"due" is an invalid Date/u],
    [NAME, { catchUp: 1 }, /Unknown option "catchUp"/u],
  ])('refuses %j with %j', async (name, options, message) => {
    const { first } = await startAtNight(1);
    await expect(first.locks.runNow(name, options)).rejects.toThrow(message);
  });
});

describe('under @Interval(), a manual call', () => {
  const schedule = Interval(HOUR);

  it('counts as a tick, unless its caller holds the lock of the job', async () => {
    const replica = (await startReplicas(1, { schedule })).replicas[0]!;

    expect([await replica.call(), await replica.call()]).toEqual(['done', undefined]);
    expect(await replica.locks.withLock(NAME, () => replica.call())).toBe('done');
  });

  it('runs if it retries a failed run', async () => {
    const fleet = await startReplicas(1, { schedule, between: [Retry] });
    fleet.work = () => (fleet.runs.length < 3 ? Promise.reject(new Error('Not yet.')) : 'done');

    expect([await fleet.replicas[0]!.call(), await fleet.replicas[0]!.call()]).toEqual(['done', undefined]);
  });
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

it('a job that is also a route runs for each request, with its lock', async () => {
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
