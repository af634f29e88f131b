import { beforeEach, describe, expect, it } from '@jest/globals';
import type { ServerChange } from '../../../../../lib/locks/engine/store/server-change.interface.js';
import { FakeClock } from '../../../../support/fake-clock.js';
import { broken, TappedStore } from '../../../../support/tapped-store.js';
import { testEngine, type TestEngine } from '../../../../support/test-engine.js';
import { watch } from '../../../../support/watch.js';

describe('after the store has reconnected', () => {
  let world: TestEngine;

  const vacate = () => world.store.inner.forceRelease('a');
  const settle = () => world.clock.advance(0);

  beforeEach(() => {
    world = testEngine();
  });

  it('a caller that waits for Redis tries again at once', async () => {
    world.store.intercept('acquire', () => Promise.reject(broken()));
    const waiter = watch(world.acquire('a'));
    await world.clock.advance(1_000);
    world.store.intercept('acquire');
    const before = world.store.of('acquire').length;
    await settle();
    expect([waiter.state, world.store.of('acquire').length]).toEqual(['pending', before]);
    world.store.reconnects();
    await settle();
    expect(waiter.state).toBe('fulfilled');
  });

  it('a holder is notified that its lock is gone before the remaining values are removed from a quorum', async () => {
    const lock = await world.acquire('a');
    let removals = NaN;
    lock.signal.addEventListener('abort', () => (removals = world.store.of('release').length));
    await vacate();
    world.store.reconnects();
    await settle();
    expect([removals, world.store.of('release').length]).toEqual([0, 1]);
  });

  it('a caller whose attempt was in flight and failed tries again at once', async () => {
    world.store.intercept('acquire', () => Promise.reject(broken()));
    const waiter = watch(world.acquire('a'));
    await world.clock.advance(100);
    let fail: (error: Error) => void = () => undefined;
    world.store.intercept('acquire', () => new Promise((_, reject) => (fail = reject)));
    const before = world.store.of('acquire').length;
    while (world.store.of('acquire').length === before) await world.clock.advance(10);
    world.store.reconnects();
    world.store.intercept('acquire');
    fail(broken());
    await settle();
    expect(waiter.state).toBe('fulfilled');
  });

  it('a caller that waits for a holder sends one attempt, because its queue entry or the lock may be lost', async () => {
    await world.occupy();
    const waiter = watch(world.acquire('a', { wait: 60_000 }));
    await world.clock.advance(5_000);
    const sent = world.store.calls.length;
    world.store.reconnects();
    await settle();
    expect([waiter.state, world.store.calls.length]).toEqual(['pending', sent + 1]);
    await vacate();
    world.store.reconnects();
    await settle();
    expect(waiter.state).toBe('fulfilled');
  });

  it('each holder renews its lease', async () => {
    const lock = await world.acquire('a', { ttl: 30_000 });
    await world.clock.advance(100);
    world.store.reconnects();
    await settle();
    expect([world.store.of('renew').length, lock.isHeld]).toEqual([1, true]);
    expect(lock.expiresAt).toBeGreaterThan(world.clock.epoch() + 29_000);
  });

  it('a lease with renew: false is not renewed', async () => {
    const lock = await world.acquire('a', { ttl: 30_000, renew: false });
    world.store.reconnects();
    await settle();
    expect([world.store.of('renew'), lock.isHeld]).toEqual([[], true]);
  });

  it.each([
    ['one key', 'a'],
    ['several keys', ['a', 'b']],
  ] as const)('the holder of %s is notified at once if the data was lost', async (_, key) => {
    const lock = await world.acquire(key, { ttl: 30_000 });
    await vacate();
    world.store.reconnects();
    await settle();
    expect(lock.signal.reason).toMatchObject({ code: 'LOCK_LOST', reason: 'expired' });
  });

  it('a released lock is released again, because Redis may have restored older data', async () => {
    const { value } = (await world.store.inner.inspect((await world.acquire('b')).key)) ?? { value: '' };
    const lock = await world.acquire('a');
    const old = (await world.store.inner.inspect('a'))?.value ?? '';
    await lock.release();
    await world.store.inner.acquire({ key: 'a', value: old, ttl: 30_000, tokens: 1 });
    const waiter = watch(world.acquire('a'));
    await settle();
    world.store.reconnects();
    await world.clock.advance(100);
    expect(waiter.state).toBe('fulfilled');
    expect((await world.store.inner.inspect('b'))?.value).toBe(value);
  });

  it.each([
    ['is over', 1_000, undefined],
    ['ends before the old lease', 5_000, 3_000],
    ['ends after the old lease', 60_000, 58_000],
  ])('a released lock is only kept for its minHold, which %s, if Redis has restored it', async (_, minHold, ttl) => {
    const lock = await world.acquire('a', { minHold });
    const value = (await world.store.inner.inspect('a'))?.value ?? '';
    await lock.release();
    await world.clock.advance(2_000);
    await vacate();
    await world.store.inner.acquire({ key: 'a', value, ttl: 30_000, tokens: 1 });
    world.store.reconnects();
    await settle();
    expect((await world.store.inner.inspect('a'))?.ttl).toBe(ttl);
  });

  it('a lock that was released long ago is not released again', async () => {
    const lock = await world.acquire('a');
    await lock.release();
    await world.clock.advance(10_000);
    const before = world.store.of('release').length;
    world.store.reconnects();
    await settle();
    expect(world.store.of('release').length).toBe(before);
  });
});

describe('after a restart', () => {
  it('a lock for which the new server has not replied is not reported as kept', async () => {
    const clock = new FakeClock();
    let onChange: (change: ServerChange) => void = () => undefined;
    const onServerChange = (listener: typeof onChange) => void (onChange = listener);
    const world = testEngine({ clock, store: Object.assign(new TappedStore(clock), { onServerChange }) });
    await world.acquire('a');

    const fail = () => Promise.reject(broken());
    world.store.intercept('renew', fail);
    onChange({
      isCertain: true,
      graceMs: 2_000,
      mayReclaim: true,
      concerns: () => true,
      reclaim: fail,
      revoke: fail,
      confirmReclaims: async () => true,
    });
    await clock.advance(2_000);

    expect(world.reclaimReports).toMatchObject([{ kept: 0, lost: 0, unknown: 1 }]);
  });
});
