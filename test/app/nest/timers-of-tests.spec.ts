import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Injectable, type ModuleMetadata } from '@nestjs/common';
import { Cron, ScheduleModule } from '@nestjs/schedule';
import { Test } from '@nestjs/testing';
import { LockNotAcquiredError, OnOneReplica, RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { LockTestControl, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { uniqueKey } from '../../support/unique-key.js';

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
