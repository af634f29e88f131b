import { beforeEach, describe, expect, it } from '@jest/globals';
import { silence, type Rule } from '../../../../support/tapped-store.js';
import { testEngine, type TestEngine } from '../../../../support/test-engine.js';
import { watch } from '../../../../support/watch.js';

const ROUND_TRIP_MS = 50;

describe.each([0, 1, 49, 70])('a caller with wait: %d, and a round trip of 50 ms,', (wait) => {
  let world: TestEngine;

  const answerAll = (rule: Rule): void => {
    for (const method of ['acquire', 'acquireOrQueue', 'reserve', 'replace', 'renewQuantum'] as const) {
      world.store.intercept(method, rule);
    }
  };

  beforeEach(() => {
    world = testEngine();
    answerAll(async (_, run) => {
      await new Promise<void>((resolve) => world.clock.setTimer(ROUND_TRIP_MS, resolve));
      return run();
    });
  });

  it.each<[string, Parameters<TestEngine['acquire']>[0]]>([
    ['a free key', 'a'],
    ['several free keys', ['a', 'b', 'c']],
  ])('gets %s', async (_, keys) => {
    const lock = watch(world.acquire(keys, { wait }));
    await world.clock.advance(3 * ROUND_TRIP_MS);
    expect(lock.value?.isHeld).toBe(true);
  });

  it.each([3, Infinity])('gets one of %d permits behind other callers', async (permits) => {
    const locks = [1, 2, 3].map(() => watch(world.acquire('a', { wait, permits })));
    await world.clock.advance(3 * ROUND_TRIP_MS);
    expect(locks.map(({ value }) => value?.isHeld)).toEqual([true, true, true]);
  });

  it('continues a lock with its ticket', async () => {
    const first = watch(world.acquire('a'));
    await world.clock.advance(ROUND_TRIP_MS);
    const ticket = await first.value?.handOff();

    const next = watch(world.acquire('a', { wait, ticket }));
    await world.clock.advance(2 * ROUND_TRIP_MS);
    expect(next.value?.isContinued).toBe(true);
  });

  it('learns that a key is taken as soon as the reply has arrived and its wait is over', async () => {
    await world.occupy();
    const lock = watch(world.acquire('a', { wait }));
    await world.clock.advance(Math.max(wait, ROUND_TRIP_MS));
    expect(lock.error).toMatchObject({ code: 'LOCK_NOT_ACQUIRED' });
  });

  it('waits no longer than commandTimeout for a Redis that hangs', async () => {
    answerAll(silence);
    const locks = [1, 2].map(() => watch(world.acquire('a', { wait })));
    await world.clock.advance(world.store.commandTimeout);
    expect(locks.map(({ error }) => error)).toMatchObject([{ code: 'LOCK_BACKEND' }, { code: 'LOCK_BACKEND' }]);
  });

  it('can be stopped by its signal during its first try', async () => {
    const controller = new AbortController();
    const lock = watch(world.acquire('a', { wait, signal: controller.signal }));
    await world.clock.advance(10);
    controller.abort(new Error('stopped'));
    await world.clock.settle();
    expect(lock.error).toBe(controller.signal.reason);
  });
});
