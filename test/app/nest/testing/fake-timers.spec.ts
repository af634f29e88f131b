import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { Controller, Get, Injectable, type ModuleMetadata } from '@nestjs/common';
import { Cron, ScheduleModule } from '@nestjs/schedule';
import { Test } from '@nestjs/testing';
import {
  LockBackendError,
  LockNotAcquiredError,
  OnOneReplica,
  RedisLockModule,
  RedisLockService,
  WithLock,
  type LockOptions,
} from 'nestjs-redis-lock';
import { LockTestControl, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { DISTANT_PATTERN } from '../../../support/distant-tick.js';
import { startHttpApp, type HttpApp } from '../../../support/http-app.js';
import { requestWithoutServer } from '../../../support/serverless-request.js';
import { startModule } from '../../../support/start-module.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';
import { uniqueKey } from '../../../support/unique-key.js';
import { watch } from '../../../support/watch.js';

const HOUR = 3_600_000;
const DAY = 24 * HOUR;

@Injectable()
class Reports {
  runs = 0;

  @WithLock('reports')
  async send(): Promise<void> {
    this.runs += 1;
  }
}

const TIMERS: readonly [string, { doNotFake?: ('nextTick' | 'queueMicrotask' | 'setImmediate')[] }][] = [
  ['all timers', {}],
  ['all timers except nextTick() and queueMicrotask(), like sinon', { doNotFake: ['nextTick', 'queueMicrotask'] }],
  ['only timeouts and clocks', { doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate'] }],
];

const OPTIONS: readonly LockOptions[] = [
  {},
  { wait: 0 },
  { wait: 1 },
  { wait: Infinity },
  { ttl: 100, renew: false },
  { permits: 2 },
  { shared: true },
];

describe.each(TIMERS)('a test that fakes %s, and advances them in one step', (_, timers) => {
  let locks: RedisLockService;
  let reports: Reports;

  afterEach(() => void jest.useRealTimers());

  describe.each([
    ['the testing module', () => RedisLockTestingModule.forRoot()],
    ['locks in memory', () => RedisLockModule.forRoot({ connection: 'memory:', keyPrefix: `${uniqueKey('app')}:` })],
  ])('with %s', (_name, lockModule) => {
    beforeEach(async () => {
      jest.useFakeTimers(timers);
      const module = await startModule({ imports: [lockModule()], providers: [Reports] });
      locks = module.get(RedisLockService);
      reports = module.get(Reports);
    });

    it('runs a locked method for each tick of a timer', async () => {
      const calls: Promise<void>[] = [];
      const timer = setInterval(() => calls.push(reports.send()), HOUR);

      jest.advanceTimersByTime(DAY + HOUR / 2);
      clearInterval(timer);

      await Promise.all(calls);
      expect(reports.runs).toBe(24);
    });

    it.each(OPTIONS)('gets a free lock with %j', async (options) => {
      const acquiring = locks.acquire('a', options);
      const running = locks.withLock('b', options, ({ isHeld }) => isHeld);

      jest.advanceTimersByTime(DAY);

      expect(await running).toBe(true);
      expect(await (await acquiring).release()).toBe('released');
    });

    it('gets a free lock with tryAcquire()', async () => {
      const trying = locks.tryAcquire('a');
      jest.advanceTimersByTime(DAY);
      expect(await (await trying)?.release()).toBe('released');
    });

    it.each([0, 1, 10_000])('gets several free keys with a wait of %d', async (wait) => {
      // The clock jumps at each step of the acquisition in turn.
      for (let steps = 0; steps < 20; steps += 1) {
        const acquiring = locks.acquire(['a', 'b'], { wait });
        for (let step = 0; step < steps; step += 1) await Promise.resolve();
        jest.advanceTimersByTime(HOUR);
        await (await acquiring).release();
      }
    });

    it('continues a lock with its ticket, or acquires it again', async () => {
      const ticket = await (await locks.acquire('a')).handOff();
      const acquiring = locks.acquire('a', { ticket });
      jest.advanceTimersByTime(DAY);
      expect(await (await acquiring).release()).toBe('released');
    });

    it('lets the wait behind a holder run out, even if the holder releases the lock right afterwards', async () => {
      const lock = await locks.acquire('a');
      const waiting = locks.acquire('a', { wait: 100 }).catch((error: unknown) => error);

      jest.advanceTimersByTime(200);
      if (timers.doNotFake?.includes('setImmediate') === true) await new Promise(setImmediate);
      await lock.release();

      expect(await waiting).toBeInstanceOf(LockNotAcquiredError);
    });

    it('lets the wait behind an earlier caller run out', async () => {
      const first = locks.acquire('a');
      const second = locks.acquire('a', { wait: 100 });

      jest.advanceTimersByTime(200);

      await expect(second).rejects.toThrow(LockNotAcquiredError);
      await (await first).release();
    });

    it('lets a lease run out', async () => {
      const lock = await locks.acquire('a', { ttl: 1_000, renew: false });
      jest.advanceTimersByTime(1_001);
      expect(lock.isHeld).toBe(false);
    });
  });

  describe('with LockTestControl', () => {
    let control: LockTestControl;

    beforeEach(async () => {
      jest.useFakeTimers(timers);
      const module = await startModule({ imports: [RedisLockTestingModule.forRoot()] });
      locks = module.get(RedisLockService);
      control = module.get(LockTestControl);
    });

    it('says that a taken lock is taken', async () => {
      control.busy('a');
      const acquiring = locks.acquire('a');
      jest.advanceTimersByTime(DAY);
      await expect(acquiring).rejects.toThrow(LockNotAcquiredError);
    });

    it('says that Redis is down', async () => {
      control.fail();
      const acquiring = locks.acquire('a');
      jest.advanceTimersByTime(DAY);
      await expect(acquiring).rejects.toThrow(LockBackendError);
      await expect(acquiring).rejects.toThrow('because the test called fail()');
    });

    it('ends backendWait in one step that only runs the pending timers', async () => {
      control.fail();
      const acquiring = watch(locks.acquire('a', { wait: Infinity, backendWait: HOUR }));
      await jest.advanceTimersByTimeAsync(0);

      jest.runOnlyPendingTimers();
      await jest.advanceTimersByTimeAsync(1);
      await nextTurn();

      expect(acquiring.state).toBe('rejected');
    });

    it('wakes a waiter when the lock is free, while the timers stand still', async () => {
      control.busy('a');
      const acquiring = locks.acquire('a');
      await jest.advanceTimersByTimeAsync(100);

      control.free('a');

      expect(await (await acquiring).release()).toBe('released');
    });

    it('gives the lock to a waiter that finds it free before its wait is over', async () => {
      control.busy('a');
      const acquiring = locks.acquire('a');
      await jest.advanceTimersByTimeAsync(100);

      control.free('a');
      jest.advanceTimersByTime(DAY);

      expect(await (await acquiring).release()).toBe('released');
    });
  });
});

const fakeTimers = () => jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate'] });

afterEach(() => void jest.useRealTimers());

async function start(metadata: ModuleMetadata) {
  const app = await (await Test.createTestingModule(metadata).compile()).init();
  return { app, locks: app.get(RedisLockService) };
}

const onConnection = (connection: string) =>
  RedisLockModule.forRoot({ connection, keyPrefix: `${uniqueKey('app')}:`, shutdownGrace: 0 });

describe.each([
  ["'memory:'", () => onConnection('memory:')],
  ['the testing module', () => RedisLockTestingModule.forRoot()],
])('with %s', (_name, lockModule) => {
  it.each<[string, () => unknown, () => unknown]>([
    ['had its own fake timers', fakeTimers, fakeTimers],
    ['had real timers', () => undefined, fakeTimers],
    ['has cleared all timers', fakeTimers, () => jest.clearAllTimers()],
  ])('a wait follows the fake timers after a test that %s', async (_, beforeFirst, beforeSecond) => {
    const { app, locks } = await start({ imports: [lockModule()] });
    beforeFirst();
    await locks.withLock('first', () => undefined);

    beforeSecond();
    await locks.acquire('second');
    const onRefused = jest.fn();
    locks.acquire('second').catch(onRefused);
    await jest.advanceTimersByTimeAsync(11_000);

    expect(onRefused).toHaveBeenCalledWith(expect.any(LockNotAcquiredError));
    await app.close();
  });

  it('a wait ends before a later timer for the same moment, whatever is locked in between', async () => {
    fakeTimers();
    const { app, locks } = await start({ imports: [lockModule()] });
    const holder = await locks.acquire('a');
    const outcome = locks.acquire('a', { wait: 500 }).catch((error: unknown) => error);
    await jest.advanceTimersByTimeAsync(490);

    setTimeout(() => void holder.release(), 10);
    await locks.withLock('b', () => undefined);
    await jest.advanceTimersByTimeAsync(100);

    expect(await outcome).toBeInstanceOf(LockNotAcquiredError);
    await app.close();
  });

  it('a wait follows the real timers after a test with fake ones', async () => {
    const { app, locks } = await start({ imports: [lockModule()] });
    fakeTimers();
    await locks.withLock('first', () => undefined);

    jest.useRealTimers();
    await locks.acquire('second');

    await expect(locks.acquire('second', { wait: 20 })).rejects.toThrow(LockNotAcquiredError);
    await app.close();
  });

  it.each<[string, (locks: RedisLockService) => unknown]>([
    ['no lock', () => undefined],
    ['a released lock', (locks) => locks.withLock('a', { minHold: '1m' }, () => undefined)],
    ['a held lock', (locks) => locks.acquire(['a', 'b'], { maxHold: '1m' })],
    ['a waiter', (locks) => Promise.race([locks.acquire('a'), locks.acquire('a')])],
    ['a leader', (locks) => void locks.lead('a', async () => undefined)],
    ['a run of a job', (locks) => locks.runOnce('a', { due: new Date() }, () => undefined)],
  ])('close() leaves no timer after %s', async (_, use) => {
    fakeTimers();
    const { app, locks } = await start({ imports: [lockModule()] });
    await use(locks);

    await app.close();

    expect(jest.getTimerCount()).toBe(0);
  });

  it.each([0, 60_000])('close() leaves no timer of a cron job with an initialDelay of %i', async (initialDelay) => {
    @Injectable()
    class Reports {
      @Cron(DISTANT_PATTERN, { initialDelay })
      @OnOneReplica('report', { catchUp: '1h' })
      async run(): Promise<void> {}
    }
    fakeTimers();
    const { app } = await start({ imports: [lockModule(), ScheduleModule.forRoot()], providers: [Reports] });

    await app.close();

    expect(jest.getTimerCount()).toBe(0);
  });
});

it('close() leaves no timer after a release that has failed', async () => {
  fakeTimers();
  const { app, locks } = await start({ imports: [RedisLockTestingModule.forRoot()] });
  await locks.withLock('a', () => app.get(LockTestControl).fail());

  const timersAtClose = app.close().then(() => jest.getTimerCount());
  await jest.advanceTimersByTimeAsync(60_000);

  expect(await timersAtClose).toBe(0);
});

it('close() leaves no timer after a lock on Redis', async () => {
  fakeTimers();
  const { app, locks } = await start({ imports: [onConnection(process.env.TEST_REDIS_URL ?? '')] });
  await locks.withLock('a', () => undefined);

  await app.close();
  // ioredis keeps a timer of its own until its socket has closed.
  const deadline = jest.getRealSystemTime() + HANG_TIMEOUT_MS;
  while (jest.getTimerCount() > 0 && jest.getRealSystemTime() < deadline) await new Promise(setImmediate);

  expect(jest.getTimerCount()).toBe(0);
});

@Controller()
class Orders {
  @Get('pay')
  @WithLock('order', { wait: '10s' })
  async pay(): Promise<void> {}
}

describe('a locked handler', () => {
  let http: HttpApp;

  beforeEach(async () => {
    http = await startHttpApp({ controllers: [Orders], lock: { connection: 'memory:' } });
  });

  it('a request gets its lock while a test fakes all timers', async () => {
    jest.useFakeTimers();

    expect((await fetch(`${http.url}/pay`)).status).toBe(200);
  });

  it('a request for a taken lock is rejected when the test advances its timers beyond `wait`', async () => {
    jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate'] });
    await using _taken = await http.locks.acquire('order');

    const response = requestWithoutServer(http.app, '/pay');
    // The request has to start waiting for its lock within this turn of the event loop, before the timers advance.
    await new Promise((resolve) => process.nextTick(resolve));
    jest.advanceTimersByTime(11_000);

    expect((await response).status).toBe(409);
  });
});
