import { beforeEach, describe, expect, it } from '@jest/globals';
import { broken, silence } from '../../../../support/tapped-store.js';
import type { TestEngine } from '../../../../support/test-engine.js';
import { testEngine } from '../../../../support/test-engine.js';
import { rejection, watch } from '../../../../support/watch.js';

describe('callers of one process that want the same key', () => {
  let world: TestEngine;

  const waiting = async (): Promise<number> => (await world.engine.inspect('a'))?.waiting ?? 0;

  beforeEach(() => {
    world = testEngine();
  });

  it('cost one command per attempt, not one per caller', async () => {
    await world.occupy();
    const crowd = Array.from({ length: 1_000 }, () => watch(world.acquire('a', { wait: Infinity })));
    await world.clock.settle();
    expect(world.store.of('acquire')).toHaveLength(1);
    await world.clock.advance(10_000);
    expect(world.store.of('acquire').length).toBeLessThan(20);
    expect(crowd.every(({ state }) => state === 'pending')).toBe(true);
    expect(await waiting()).toBe(1_000);
  });

  it('all get the same error if they try once at the same time', async () => {
    const codes = async (): Promise<unknown[]> => {
      const tries = [1, 2].map(() => watch(world.acquire('a', { wait: 0 })));
      await world.clock.advance(1_000);
      return tries.map(({ error }) => error?.code);
    };
    world.store.intercept('acquire', silence);
    expect(await codes()).toEqual(['LOCK_BACKEND', 'LOCK_BACKEND']);
    world.store.intercept('acquire', () => Promise.reject(broken()));
    expect(await codes()).toEqual(['LOCK_BACKEND', 'LOCK_BACKEND']);
    world.store.intercept('acquire');
    await world.occupy();
    expect(await codes()).toEqual(['LOCK_NOT_ACQUIRED', 'LOCK_NOT_ACQUIRED']);
    // The silent store may have written the values, so the engine repeats their removal for a few seconds.
    await world.clock.advance(6_000);
    expect(world.clock.pending).toBe(0);
  });

  it.each([
    ['this process', () => world.acquire('a')],
    ['another process', () => world.occupy()],
  ])('maxWaiters counts all callers that wait while %s has the key', async (_, hold) => {
    for (const maxWaiters of [0, 1, 2]) {
      world = testEngine({ maxWaiters });
      await hold();
      const calls = Array.from({ length: 4 }, () => watch(world.acquire('a')));
      await world.clock.settle();
      expect(calls.filter(({ state }) => state === 'pending')).toHaveLength(maxWaiters);
      expect(calls.at(-1)?.error).toMatchObject({ code: 'LOCK_QUEUE_FULL' });
    }
  });

  it('maxWaiters of 0 lets a caller in if the key is free', async () => {
    world = testEngine({ maxWaiters: 0 });
    const lock = await world.acquire('a');
    expect(await rejection(world.acquire('a'))).toMatchObject({ code: 'LOCK_QUEUE_FULL' });
    await lock.release();
    await (await world.acquire('a')).release();
  });

  it('maxWaiters does not apply to callers that try once', async () => {
    world = testEngine({ maxWaiters: 0 });
    await world.acquire('a');
    expect(await rejection(world.acquire('a', { wait: 0 }))).toMatchObject({ code: 'LOCK_NOT_ACQUIRED' });
  });
});
