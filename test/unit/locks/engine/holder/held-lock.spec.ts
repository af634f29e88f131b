import { beforeEach, describe, expect, it } from '@jest/globals';
import { LockLostError } from '../../../../../lib/api/errors/lock-lost.error.js';
import { broken, silence } from '../../../../support/tapped-store.js';
import { testEngine, twoProcesses, type TestEngine } from '../../../../support/test-engine.js';
import { watch } from '../../../../support/watch.js';

const TTL = 3_000;

function caught(body: () => void): unknown {
  try {
    return void body();
  } catch (error) {
    return error;
  }
}

describe('a lock that is held', () => {
  let world: TestEngine;

  const stored = () => world.store.inner.inspect('a');
  const steal = async (): Promise<void> => {
    await world.store.inner.forceRelease('a');
    await world.store.inner.acquire({ key: 'a', value: 'thief', ttl: 60_000, tokens: 1 });
  };

  beforeEach(() => {
    world = testEngine();
  });

  it('shows its keys, its token and when it expires, and keeps its signal', async () => {
    const lock = await world.acquire('a', { ttl: TTL });
    const { keys, signal } = lock;
    expect(lock).toMatchObject({ key: 'a', keys: ['a'], isHeld: true, fencingToken: expect.any(Number) });
    expect(Object.isFrozen(keys)).toBe(true);
    expect(signal.aborted).toBe(false);
    expect(lock.expiresAt).toBeGreaterThan(world.clock.epoch() + TTL - 100);
    expect(lock.expiresAt).toBeLessThan(world.clock.epoch() + TTL);
    await world.clock.advance(TTL * 5);
    await lock.extend();
    expect(lock.expiresAt).toBeGreaterThan(world.clock.epoch() + TTL / 2);
    expect([lock.keys === keys, lock.signal === signal]).toEqual([true, true]);
  });

  describe('its loss', () => {
    it.each([
      ['expired', () => world.store.inner.forceRelease('a')],
      ['stolen', () => steal()],
      ['unreachable', () => world.store.intercept('renew', silence)],
      ['forced', () => world.engine.forceRelease('a')],
      ['shutdown', () => world.engine.shutdown.close(10)],
    ])("with the reason '%s' aborts the signal once, and is logged once", async (reason, cause) => {
      const lock = await world.acquire('a', { ttl: TTL });
      const { signal } = lock;
      let aborts = 0;
      signal.addEventListener('abort', () => (aborts += 1));
      void cause();
      await world.clock.advance(TTL * 2);
      expect(signal.aborted).toBe(true);
      expect(signal.reason).toBeInstanceOf(LockLostError);
      expect(signal.reason).toMatchObject({ reason, key: 'a' });
      expect(lock.isHeld).toBe(false);
      expect(lock.expiresAt).toBeLessThanOrEqual(world.clock.epoch());
      expect(aborts).toBe(1);
      expect(world.losses).toEqual([signal.reason]);
    });

    it('also aborts a signal that is first read afterwards', async () => {
      const lock = await world.acquire('a', { ttl: TTL, renew: false });
      await world.clock.advance(TTL);
      expect(lock.signal.aborted).toBe(true);
      expect(lock.signal.reason).toMatchObject({ reason: 'expired' });
    });

    it('sets expiresAt to a time in the past', async () => {
      const lock = await world.acquire('a', { ttl: TTL });
      await world.engine.forceRelease('a');
      expect(lock.expiresAt).toBeLessThanOrEqual(world.clock.epoch());
    });

    it.each(['isHeld', 'signal', 'loss'] as const)(
      'is noticed when a holder reads %s after its event loop was blocked, before any timer fires',
      async (property) => {
        const lock = await world.acquire('a', { ttl: TTL });
        const { signal } = lock;
        world.clock.block(TTL);
        let aborts = 0;
        signal.addEventListener('abort', () => (aborts += 1));
        void lock[property];
        expect(aborts).toBe(1);
        expect(lock.isHeld).toBe(false);
      },
    );

    it.each<[string, (signal: AbortSignal) => unknown]>([
      ['aborted', (signal) => signal.aborted && signal.reason],
      ['reason', (signal) => signal.reason],
      ['throwIfAborted()', (signal) => caught(() => signal.throwIfAborted())],
      ['fetch()', (signal) => fetch('data:,', { signal }).catch((error: unknown) => error)],
    ])('is noticed when a holder uses %s of its signal, before any timer fires', async (_, read) => {
      for (const options of [{ ttl: TTL }, { ttl: 60_000, maxHold: TTL }]) {
        const { signal } = await world.acquire('a', options);
        expect(signal).toBeInstanceOf(AbortSignal);
        expect(caught(() => signal.throwIfAborted())).toBeUndefined();
        world.clock.block(TTL);
        expect(await read(signal)).toBeInstanceOf(LockLostError);
        await world.clock.advance(60_000);
      }
    });
  });

  describe('maxHold', () => {
    it('ends the renewal and notifies the holder; then the lease expires', async () => {
      const lock = await world.acquire('a', { ttl: TTL, maxHold: 10_000 });
      const { signal } = lock;
      await world.clock.advance(9_999);
      expect(signal.aborted).toBe(false);
      await world.clock.advance(1);
      expect(signal.reason).toMatchObject({ reason: 'maxHold' });
      world.store.calls.length = 0;
      await world.clock.advance(TTL);
      expect(world.store.of('renew')).toEqual([]);
      expect(await stored()).toBeNull();
      expect(world.losses).toHaveLength(1);
    });

    it('lets no other caller of the process in until the lease has expired or is released', async () => {
      const lock = await world.acquire('a', { ttl: TTL, maxHold: 100 });
      const next = watch(world.acquire('a'));
      await world.clock.advance(200);
      expect(next.state).toBe('pending');
      expect(await lock.release()).toBe('released');
      await world.clock.settle();
      expect(next.state).toBe('fulfilled');
    });
  });

  describe('minHold', () => {
    it('another process that waits gets the key when minHold ends, not at its next attempt', async () => {
      const [one, other] = twoProcesses();
      const lock = await one.acquire('a', { minHold: 1_000 });
      const next = watch(other.acquire('a'));
      await one.clock.advance(900);
      await lock.release();
      await one.clock.advance(99);
      expect(next.state).toBe('pending');
      await one.clock.advance(2);
      expect(next.state).toBe('fulfilled');
    });

    it('keeps the key taken, counted from the acquisition, without renewals', async () => {
      const lock = await world.acquire('a', { ttl: TTL, minHold: 10_000 });
      await world.clock.advance(500);
      world.store.calls.length = 0;
      expect(await lock.release()).toBe('released');
      expect((await stored())?.ttl).toBe(9_500);
      const next = watch(world.acquire('a', { wait: Infinity }));
      await world.clock.advance(9_400);
      expect(next.state).toBe('pending');
      expect(world.store.of('renew')).toEqual([]);
      await world.clock.advance(200);
      expect(next.state).toBe('fulfilled');
    });

    it('keeps the key taken if a shutdown has interrupted the holder', async () => {
      const lock = await world.acquire('a', { ttl: TTL, minHold: 10_000 });
      await world.clock.advance(500);
      const closed = world.engine.shutdown.close(0);
      await world.clock.advance(2_000);
      await closed;
      expect(lock.signal.reason).toMatchObject({ reason: 'shutdown' });
      await world.clock.advance(7_000);
      expect(await stored()).not.toBeNull();
      await world.clock.advance(1_000);
      expect(await stored()).toBeNull();
    });

    it('has no effect if the lock was held for longer', async () => {
      const lock = await world.acquire('a', { ttl: TTL, minHold: 1_000 });
      await world.clock.advance(1_500);
      await lock.release();
      expect(await stored()).toBeNull();
    });
  });

  describe('release()', () => {
    it('sends one command, however often it is called', async () => {
      const lock = await world.acquire('a');
      const outcomes = await Promise.all([lock.release(), lock.release()]);
      expect([...outcomes, await lock.release()]).toEqual(['released', 'released', 'released']);
      expect(world.store.of('release')).toHaveLength(1);
      expect(lock.isHeld).toBe(false);
      expect(lock.signal.aborted).toBe(false);
      await world.clock.advance(100);
      expect(world.clock.pending).toBe(0);
    });

    it.each([
      ['expired', () => world.store.inner.forceRelease('a')],
      ['stolen', () => steal()],
    ])("returns '%s' instead of an error, and logs the loss", async (outcome, cause) => {
      const lock = await world.acquire('a', { ttl: TTL });
      const { signal } = lock;
      await cause();
      const before = await stored();
      expect(await lock.release()).toBe(outcome);
      expect(await lock.release()).toBe(outcome);
      expect(world.store.of('release')).toHaveLength(1);
      expect(world.losses).toMatchObject([{ reason: outcome, key: 'a' }]);
      expect(signal.reason).toMatchObject({ reason: outcome });
      expect(await stored()).toEqual(before);
    });

    it('does not log a loss again', async () => {
      const lock = await world.acquire('a', { ttl: TTL, renew: false });
      await world.clock.advance(TTL);
      expect(await lock.release()).toBe('expired');
      expect(world.losses).toHaveLength(1);
    });

    it.each([
      ['is refused', () => Promise.reject(broken())],
      [
        'gets no reply until the connection breaks',
        () =>
          new Promise<never>((_, reject) => world.clock.setTimer(1_500, () => reject(broken({ applied: 'unknown' })))),
      ],
    ])('rejects within a second if it %s, and is repeated in the background', async (_, rule) => {
      const lock = await world.acquire('a', { ttl: 60_000 });
      world.store.intercept('release', rule);
      const released = watch(lock.release());
      await world.clock.advance(1_000);
      expect(released.error).toMatchObject({ code: 'LOCK_BACKEND', key: 'a' });
      expect(await stored()).not.toBeNull();
      world.store.intercept('release');
      await world.clock.advance(3_000);
      expect(await stored()).toBeNull();
      expect(world.clock.pending).toBe(0);
    });
  });
});
