import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { AppJobs } from '../../../../lib/jobs/app-jobs.js';
import { JobRunner } from '../../../../lib/jobs/core/runner.js';
import { LeaderElection } from '../../../../lib/locks/engine/leader-election.js';
import { DEFAULT_OPTIONS } from '../../../../lib/locks/options/lock-options.js';
import { EventPublisher } from '../../../../lib/nest/events/event-publisher.js';
import { lockLog } from '../../../../lib/nest/events/redis-lock.logger.js';
import { RedisLockService } from '../../../../lib/nest/service/redis-lock.service.js';
import { testEngine, type TestEngine } from '../../../support/test-engine.js';
import { rejection } from '../../../support/watch.js';

describe('RedisLockService', () => {
  let world: TestEngine;
  let locks: RedisLockService;
  const body = jest.fn(() => undefined);

  beforeEach(() => {
    world = testEngine();
    const log = {
      leaderFailed: jest.fn(),
      leaderInterrupted: jest.fn(),
      leaderReturned: jest.fn(),
      leadRefused: jest.fn(),
    };
    const events = new EventPublisher(undefined);
    const defaults = { lock: DEFAULT_OPTIONS, hasOwnTtl: false };
    const { engine, store, clock } = world;
    const runner = new JobRunner({ engine, store: store.records, clock, log: lockLog, publish: jest.fn() });
    locks = new RedisLockService({
      events,
      jobs: new AppJobs({ runner, clock, log: lockLog, defaults, catchUpDelay: 0 }),
      engine: world.engine,
      leaders: new LeaderElection({ engine: world.engine, clock: world.clock, log }),
      store: world.store,
      defaults: DEFAULT_OPTIONS,
    });
    body.mockClear();
  });

  it('after a loss, keeps the lock as the current one, throws from assertLocked(), and returns the result', async () => {
    const result = await locks.withLock('a', async (lock) => {
      locks.assertLocked('a');
      await locks.forceRelease('a');
      expect(locks.current('a')).toBe(lock);
      expect(() => locks.assertLocked('a')).toThrow(lock.signal.reason);
      return 'result';
    });
    expect(result).toBe('result');
  });

  it('inspect() and forceRelease() accept a key that acquire() would reject, since another program may hold it', async () => {
    const key = `order:${undefined}`;
    const lock = await world.engine.acquire([key], DEFAULT_OPTIONS);
    expect(await locks.inspect(key)).toMatchObject({ key });
    expect(await locks.forceRelease(key)).toBe(true);
    expect(lock.isHeld).toBe(false);
  });

  describe('refuses before any command', () => {
    type Call = (key: string, options?: any) => Promise<unknown>;
    const takes: Record<string, Call> = {
      acquire: (key, options) => locks.acquire(key, options),
      tryAcquire: (key, options) => locks.tryAcquire(key, options),
      withLock: (key, options) => locks.withLock(key, options, body),
      lead: (key, options) => locks.lead(key, options, body),
    };
    const looks: Record<string, Call> = {
      inspect: (key) => locks.inspect(key),
      forceRelease: (key) => locks.forceRelease(key),
      current: async (key) => locks.current(key),
      assertLocked: async (key) => locks.assertLocked(key),
    };

    afterEach(() => {
      expect(world.store.calls).toEqual([]);
      expect(body).not.toHaveBeenCalled();
    });

    it.each(Object.entries({ ...takes, ...looks }))('a bad key for %s()', async (_, call) => {
      for (const key of ['', 'a\nb']) expect(await rejection(call(key, {}))).toMatchObject({ code: 'LOCK_KEY' });
    });

    it.each(Object.entries(takes))('a missing value in the key, and bad options, for %s()', async (name, call) => {
      expect(await rejection(call(`a:${undefined}`, {}))).toMatchObject({ code: 'LOCK_KEY' });
      for (const [option, options] of Object.entries({ ttl: { ttl: 5 }, timeout: { timeout: 5 }, options: null }))
        expect(await rejection(call('a', options))).toMatchObject({
          code: 'LOCK_OPTIONS',
          option,
          message: expect.stringContaining(` ${name}()`),
        });
    });

    it('options that make no sense for lead()', async () => {
      const error = await rejection(locks.lead('a', { wait: 0 } as object, body));
      expect(error.message).toMatch(/"wait".*Valid options: ttl, signal, metadata, label/u);
    });

    it('anything but a function for withLock() and lead()', async () => {
      const options = {} as never;
      expect(await rejection(locks.withLock('a', options))).toBeInstanceOf(TypeError);
      expect(await rejection(locks.lead('a', options))).toBeInstanceOf(TypeError);
    });
  });

  it('extend() refuses a bad ttl, and the lock stays held', async () => {
    const lock = await locks.acquire('a');
    expect(await rejection(lock.extend(99))).toMatchObject({ code: 'LOCK_OPTIONS', option: 'ttl' });
    expect([lock.isHeld, world.store.of('renew')]).toEqual([true, []]);
  });
});
