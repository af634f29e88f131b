import { expect, it } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import { Cron, ScheduleModule } from '@nestjs/schedule';
import { Test } from '@nestjs/testing';
import { OnOneReplica, RedisLockModule, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { RedisLockTestingModule, useLocksInMemory } from 'nestjs-redis-lock/testing';
import { cleanUp } from '../../../support/clean-up.js';
import { startContext } from '../../../support/nest-context.js';
import { rejection } from '../../../support/watch.js';
import { DISTANT_PATTERN } from '../../../support/distant-tick.js';

const HOUR_MS = 3_600_000;

/** The lease of a key in the store, in whole hours. */
async function hoursOf(locks: RedisLockService, key: string): Promise<number> {
  return Math.round(((await locks.inspect(key))?.ttl ?? 0) / HOUR_MS);
}

@Injectable()
class Reports {
  constructor(private readonly locks: RedisLockService) {}

  @WithLock('report', { ttl: '2h', shared: 'false' })
  async build(): Promise<unknown[]> {
    return [await hoursOf(this.locks, 'report'), (await this.locks.inspect('report'))?.permits];
  }
}

it('the service, its locks and the decorator take durations', async () => {
  const { app, locks } = await startContext({ providers: [Reports] });
  expect(await app.get(Reports).build()).toEqual([2, 1]);
  expect(await locks.withLock('a', { ttl: '3h' }, () => hoursOf(locks, 'a'))).toBe(3);

  const lock = await locks.acquire('b', { ttl: '1d' });
  expect(await hoursOf(locks, 'b')).toBe(24);
  await lock.extend('2d');
  expect(await hoursOf(locks, 'b')).toBe(48);
  const refusal = await rejection(lock.extend('1M' as never));
  expect(refusal.message).toMatch(/^Option "ttl" is "1M": .*minutes or months/u);
  await lock.handOff('1w');
  expect(await hoursOf(locks, 'b')).toBe(168);

  const stop = new AbortController();
  let hours = 0;
  await locks.lead('c', { ttl: '4h', signal: stop.signal }, async () => {
    hours = await hoursOf(locks, 'c');
    stop.abort();
  });
  expect(hours).toBe(4);
});

it('tryAcquire() waits as long as a duration says', async () => {
  const { locks } = await startContext({});
  await using _held = await locks.acquire('a');
  const start = performance.now();
  expect(await locks.tryAcquire('a', { wait: '0.2s' })).toBeNull();
  expect(performance.now() - start).toBeGreaterThan(150);
});

it('jobs take durations', async () => {
  @Injectable()
  class Jobs {
    constructor(private readonly locks: RedisLockService) {}

    @Cron(DISTANT_PATTERN, { timeZone: 'UTC' })
    @OnOneReplica('nightly', { ttl: '2h', catchUp: '1d', minHold: '5m', onInterrupted: 'repeat' })
    async nightly(): Promise<number> {
      return hoursOf(this.locks, this.locks.current()?.key ?? '');
    }
  }
  const { app, locks } = await startContext({ imports: [ScheduleModule.forRoot()], providers: [Jobs] });
  expect(await app.get(Jobs).nightly()).toBe(2);

  let hours = 0;
  const due = new Date(Date.now() - HOUR_MS);
  const options = { due, ttl: '3h', catchUp: '2h', maxHold: '1d', backendWait: '5s', onInterrupted: 'repeat' } as const;
  await locks.runOnce('late', options, async ({ key }) => {
    hours = await hoursOf(locks, key);
  });
  expect(hours).toBe(3);
  expect((await rejection(locks.runOnce('long', { due, catchUp: '8d' }, () => 1))).message).toMatch(
    /"catchUp" is "8d": pass at most a week/u,
  );
});

it('isGlobal accepts "true" and "false" as strings', () => {
  expect(RedisLockModule.forRoot({ isGlobal: 'false' }).global).toBe(false);
  expect(RedisLockModule.forRootAsync({ isGlobal: '"TRUE"', useFactory: () => ({}) }).global).toBe(true);
  expect(() => RedisLockModule.forRoot({ isGlobal: '' })).toThrow('Option "isGlobal" is "": pass true or false');
});

it.each(['RedisLockTestingModule', 'useLocksInMemory()'])('%s takes durations and booleans as strings', async (way) => {
  const options = { passThrough: 'false', defaults: { ttl: '5h' } } as const;
  const isModule = way === 'RedisLockTestingModule';
  const imports = [
    isModule ? RedisLockTestingModule.forRoot(options) : RedisLockModule.forRoot({ connection: 'memory:' }),
  ];
  const builder = Test.createTestingModule({ imports, providers: [Reports] });
  if (!isModule) useLocksInMemory(builder, options);
  const app = await (await builder.compile()).init();
  cleanUp(() => app.close());

  const locks = app.get(RedisLockService);
  expect(await locks.withLock('a', () => hoursOf(locks, 'a'))).toBe(5);
  expect(await app.get(Reports).build()).toEqual([2, 1]);
});
