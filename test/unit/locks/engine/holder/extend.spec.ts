import { beforeEach, describe, expect, it } from '@jest/globals';
import type { LockHandle } from '../../../../../lib/locks/engine/holder/lock-handle.js';
import { deferred } from '../../../../support/deferred.js';
import { broken } from '../../../../support/tapped-store.js';
import { testEngine, type TestEngine } from '../../../../support/test-engine.js';
import { rejection } from '../../../../support/watch.js';

const TTL = 3_000;

describe('extend()', () => {
  let world: TestEngine;

  const stored = () => world.store.inner.inspect('a');

  beforeEach(() => {
    world = testEngine();
  });

  it('falls back to the ttl that the lock was acquired with', async () => {
    const lock = await world.acquire('a', { ttl: TTL });
    await lock.extend(60_000);
    await lock.extend();
    expect((await stored())?.ttl).toBe(TTL);
  });

  it.each([TTL * 10, 600])('to %d ms also applies to later renewals', async (ttl) => {
    const lock = await world.acquire('a', { ttl: TTL });
    await world.clock.advance(500);
    const begin = world.clock.now();
    await lock.extend(ttl);
    world.store.calls.length = 0;
    await world.clock.advance(ttl);
    const renewals = world.store.of('renew').map(({ at, ms }) => [Math.round(at - begin), ms]);
    expect(renewals).toEqual([1, 2, 3].map((third) => [(ttl * third) / 3, ttl]));
    expect(lock.isHeld).toBe(true);
  });

  it('rejects without a command if the lock was released or lost', async () => {
    const lock = await world.acquire('a', { ttl: TTL, renew: false });
    await world.clock.advance(TTL);
    expect(await rejection(lock.extend())).toMatchObject({ code: 'LOCK_LOST', reason: 'expired' });
    await lock.release();
    expect(await rejection(lock.extend())).toMatchObject({ code: 'LOCK_LOST' });
    expect(world.store.of('renew')).toEqual([]);
  });

  it('rejects if it finds the lock gone', async () => {
    const lock = await world.acquire('a', { ttl: TTL });
    await world.store.inner.forceRelease('a');
    await world.store.inner.acquire({ key: 'a', value: 'thief', ttl: 60_000, tokens: 1 });
    expect(await rejection(lock.extend())).toMatchObject({ code: 'LOCK_LOST', reason: 'stolen' });
  });

  describe('that fails', () => {
    /** Loses the replies to renewals: of all keys, or of `only` one. */
    const loseReplies = (only?: string): void =>
      world.store.intercept('renew', async ({ key }, run) => {
        const outcome = await run();
        if (only !== undefined && key !== only) return outcome;
        throw broken({ applied: 'unknown' });
      });

    it.each<[string, string | [string, ...string[]], number, number]>([
      ['a longer lease', 'a', 1, 60_000],
      ['a shorter lease', 'a', 1, 200],
      ['a longer lease of readers', 'a', Infinity, 60_000],
      ['a shorter lease of readers', 'a', Infinity, 200],
      ['a longer lease for one of several keys', ['a', 'b'], 1, 60_000],
      ['a shorter lease for one of several keys', ['a', 'b'], 1, 200],
    ])('leaves lock and key as they were: %s', async (_, key, permits, ttl) => {
      const lock = await world.acquire(key, { ttl: TTL, permits });
      loseReplies('a');
      expect(await rejection(lock.extend(ttl))).toMatchObject({ code: 'LOCK_BACKEND', key: 'a' });
      // The lease has more than `TTL / 2` left, so the lock stays held although the replies to renewals are lost.
      await world.clock.advance(TTL / 2);
      expect(lock.isHeld).toBe(true);
      world.store.intercept('renew');
      await world.clock.advance(TTL / 2);
      for (const each of lock.keys) {
        const left = (await world.store.inner.inspect(each))?.ttl;
        expect(left).toBeGreaterThan(TTL / 2);
        expect(left).toBeLessThanOrEqual(TTL);
      }
      await world.clock.advance(TTL * 10);
      expect(lock.isHeld).toBe(true);
    });

    it.each<[string, (lock: LockHandle) => Promise<unknown>]>([
      ['extended', (lock) => lock.extend(60_000)],
      ['handed off', (lock) => lock.handOff(60_000)],
    ])('reports that the lock could not be %s, and renews it soon', async (what, call) => {
      const lock = await world.acquire('a', { ttl: TTL });
      loseReplies();
      const error = await rejection(call(lock));
      expect(error).toMatchObject({ message: expect.stringContaining(`Lock "a" could not be ${what}: `) });
      world.store.intercept('renew');
      await world.clock.advance(TTL / 10);
      expect((await stored())?.ttl).toBeLessThanOrEqual(TTL);
      expect(lock.isHeld).toBe(true);
    });

    it('does not affect the next caller, who has taken over the lease meanwhile', async () => {
      const lock = await world.acquire('a', { ttl: TTL });
      const next = world.acquire('a', { ttl: TTL });
      const arrival = deferred();
      world.store.intercept('renew', (_, run) => arrival.promise.then(run));
      const extended = rejection(lock.extend(60_000));
      await lock.release();
      const held = await next;
      arrival.resolve();
      expect(await extended).toMatchObject({ code: 'LOCK_LOST' });
      await world.clock.advance(TTL);
      expect(held.isHeld).toBe(true);
      expect((await stored())?.ttl).toBeLessThanOrEqual(TTL);
    });
  });
});
