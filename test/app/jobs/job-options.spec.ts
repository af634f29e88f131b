// The options of a job, except catchUp, onInterrupted and those for an outage, which have specs of their own.
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Cron, Interval, Timeout } from '@nestjs/schedule';
import { LockLostError, LockNotAcquiredError, OnOneReplica, RedisLockOptionsError, type Lock } from 'nestjs-redis-lock';
import { LockTestControl, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { eventually } from '../../support/eventually.js';
import { HOUR, MINUTE, pass, startAtNight } from './support/fake-time.js';
import { Fleet, jobsWith, lastTick, NAME, startReplicas, type FleetInit } from './support/fleet.js';

afterEach(() => void jest.useRealTimers());

describe('the ttl of a job', () => {
  const OFTEN = { schedule: Interval(10_000) };

  it.each<[string, FleetInit, number]>([
    ['30 s for a cron job', { schedule: Cron('*/10 * * * * *') }, 30_000],
    ['30 s for a rare cron job without catchUp', { schedule: Cron('* * * * *'), options: { catchUp: 0 } }, 30_000],
    ['30 s for a long interval', { schedule: Interval(31_000) }, 30_000],
    ['5 s for an interval that a lease of 30 s would just outlast', { schedule: Interval(30_000) }, 5_000],
    ['30 s for a timeout', { schedule: Timeout(1_000) }, 30_000],
    ['5 s for a short interval', OFTEN, 5_000],
    [
      '5 s for a frequent cron job without catchUp',
      { schedule: Cron('*/10 * * * * *'), options: { catchUp: 0 } },
      5_000,
    ],
    ['30 s if catchUp lets the next tick wait', { ...OFTEN, options: { catchUp: 21_000 } }, 30_000],
    ["30 s with 'repeat'", { ...OFTEN, options: { catchUp: 1_000, onInterrupted: 'repeat' } }, 30_000],
    ['the ttl that the app has set for all locks', { ...OFTEN, module: { defaults: { ttl: 120_000 } } }, 120_000],
    ['not a shorter ttl of all locks', { ...OFTEN, module: { defaults: { ttl: 1_500 } } }, 5_000],
    ['its own ttl', { ...OFTEN, module: { defaults: { ttl: 120_000 } }, options: { ttl: 60_000 } }, 60_000],
  ])('is %s', async (_, init, ttl) => {
    jest.useFakeTimers();
    const fleet = await startReplicas(1, init);
    const leases: number[] = [];
    fleet.work = (lock) => leases.push(lock.expiresAt - lock.acquiredAt);
    await pass(MINUTE);

    expect(leases[0]! / ttl).toBeCloseTo(1, 1);
  });

  it('is 30 s for a manual call and for a Date', async () => {
    jest.useFakeTimers();
    const fleet = await startReplicas(1, OFTEN);
    const { locks } = fleet.replicas[0]!;
    const leaseOf = (lock: Lock): number => Math.round((lock.expiresAt - lock.acquiredAt) / 1_000);
    fleet.work = leaseOf;

    expect(await locks.runNow(NAME)).toEqual({ ran: true, result: 30 });
    expect(await locks.runOnce('report', { due: new Date() }, leaseOf)).toEqual({ ran: true, result: 30 });
  });

  it("is renewed and released, whatever the module's defaults say", async () => {
    jest.useFakeTimers();
    const fleet = await startReplicas(1, {
      module: { defaults: { renew: false, minHold: HOUR } },
      options: { ttl: 1_500 },
    });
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
    const fleet = await startReplicas(1, { options: { metadata: ({ target }) => target, label: 'exports' } });
    fleet.work = (_, { locks }) => locks.inspect(NAME);

    expect(await fleet.replicas[0]!.call()).toMatchObject({ metadata: 'Jobs.run' });
    await eventually(() => fleet.events.length === 1);
    expect(fleet.events).toMatchObject([{ job: NAME, label: 'exports', durationMs: expect.any(Number) }]);
  });

  it('onBusy', async () => {
    const errors: unknown[] = [];
    const fleet = await startReplicas(2, { options: { onBusy: ({ error }) => errors.push(error) } });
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
    const fleet = await startReplicas(1, { options: { onBusy: ({ error }) => errors.push(error) } });
    await fleet.fire(lastTick() + offset);

    expect(fleet.outcomes).toEqual([outcome]);
    expect(errors).toEqual([]);
  });

  it('onLost', async () => {
    const fleet = await startReplicas(1, { options: { onLost: 'reject' } });
    fleet.work = (_, { locks }) => locks.forceRelease(NAME);

    await expect(fleet.replicas[0]!.call()).rejects.toThrow(LockLostError);
  });

  it("maxHold, also under a caller's lock, and a hung run releases its tick key", async () => {
    jest.useFakeTimers();
    const fleet = await startReplicas(1, { options: { maxHold: 100, ttl: 500 } });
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
    const { app, locks } = (await startReplicas(1)).replicas[0]!;
    app.get(LockTestControl).busy('report');

    const waiting = locks.runOnce('report', { due: new Date(), catchUp: HOUR, signal: abort.signal }, () => 1);
    await eventually(async () => (await locks.inspect('report'))?.waiting === 1);
    abort.abort(new Error('No longer wanted.'));
    await expect(waiting).rejects.toThrow('No longer wanted.');
  });
});

describe('the record of a failed run', () => {
  class DiskError extends Error {}

  it.each<[thrown: unknown, name: string, withMessage: string]>([
    [new TypeError('a secret'), 'TypeError', 'TypeError: a secret'],
    [new DiskError('two\nlines'), 'DiskError', 'DiskError: two lines'],
    [new Error('x'.repeat(5_000)), 'Error', `Error: ${'x'.repeat(73)}…${'x'.repeat(119)}`],
    ['a secret', 'Thrown string', 'Thrown string: a secret'],
    [undefined, 'Thrown undefined', 'Thrown undefined'],
    [{ name: 'Ada' }, 'Object', 'Object'],
  ])(
    'has the name of its error, and the message only if the job asks for it: %#',
    async (thrown, name, withMessage) => {
      const { locks } = (await startAtNight(1)).first;
      const errorOf = async (job: string, options: object): Promise<unknown> => {
        await locks
          .runOnce(job, { due: new Date(), ...options }, () => Promise.reject(thrown as Error))
          .catch(() => undefined);
        return (await locks.lastRun(job))?.error;
      };

      expect([await errorOf('a', {}), await errorOf('b', { recordErrorMessage: true })]).toEqual([name, withMessage]);
    },
  );
});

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

it('with passThrough, a job runs although its lock is taken', async () => {
  const fleet = await new Fleet(() => RedisLockTestingModule.forRoot({ passThrough: true })).start(1);
  fleet.replicas[0]!.app.get(LockTestControl).busy(NAME);

  expect(await fleet.replicas[0]!.call()).toBe('done');
});

it('withLock() and lead() also accept their options after the function', async () => {
  const { locks } = (await startReplicas(1)).replicas[0]!;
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
