import { beforeEach, describe, expect, it } from '@jest/globals';
import { broken, silence, type TappedStore } from '../../../../support/tapped-store.js';
import { testEngine, type TestEngine } from '../../../../support/test-engine.js';
import { rejection } from '../../../../support/watch.js';

const TTL = 3_000;

describe('the error of a lost lock', () => {
  let world: TestEngine;

  beforeEach(() => {
    world = testEngine();
  });

  it.each<[string, (store: TappedStore) => unknown, RegExp, boolean?]>([
    ['a key that is gone although it was renewed', ({ inner }) => inner.forceRelease('a'), /gone from Redis/u],
    ['a lease that is not renewed', () => undefined, /renew is false/u, false],
    ['a blocked event loop', () => world.clock.block(2 * TTL), /event loop was blocked/u],
    ['a server that does not reply', (store) => store.intercept('renew', silence), /Redis did not renew it in time/u],
    [
      'a server that refuses, with its reply',
      (store) => store.intercept('renew', () => Promise.reject(broken())),
      /^Lock "a" was lost: Redis did not renew it in time \(the store is broken\)\.$/u,
    ],
  ])('names its cause and no other: %s', async (_, act, cause, renew = true) => {
    const { signal } = await world.acquire('a', { ttl: TTL, renew });
    await act(world.store);
    await world.clock.advance(2 * TTL);
    const { message } = signal.reason as Error;
    expect(message).toMatch(cause);
    expect(message.match(/gone from|renew is false|was blocked|did not renew/gu)).toHaveLength(1);
  });

  it('names maxHold with its value and unit', async () => {
    const { signal } = await world.acquire('a', { maxHold: 60 });
    await world.clock.advance(60);
    expect(signal.reason).toMatchObject({ reason: 'maxHold', message: expect.stringContaining('(60 ms)') });
  });

  it('names the release if its holder has released it', async () => {
    const lock = await world.acquire('a');
    await lock.release();
    const message = expect.stringMatching(/holder released it/u);
    expect(await rejection(lock.extend())).toMatchObject({ code: 'LOCK_LOST', message });
  });
});
