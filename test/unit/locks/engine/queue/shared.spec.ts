import { beforeEach, describe, expect, it } from '@jest/globals';
import type { LockHandle } from '../../../../../lib/locks/engine/holder/lock-handle.js';
import type { AcquireOptions } from '../../../../../lib/locks/engine/lock-engine.js';
import { broken } from '../../../../support/tapped-store.js';
import { testEngine, twoProcesses, type TestEngine } from '../../../../support/test-engine.js';
import { rejection, watch, type Watched } from '../../../../support/watch.js';

const READER: Partial<AcquireOptions> = { permits: Infinity };

describe('a key with several holders', () => {
  let one: TestEngine;
  let other: TestEngine;

  const settle = (): Promise<void> => one.clock.advance(60);
  const waits = (engine: TestEngine, options: Partial<AcquireOptions> = {}): Watched<LockHandle> =>
    watch(engine.acquire('a', { wait: Infinity, ...options }));

  beforeEach(() => {
    [one, other] = twoProcesses();
  });

  it('counts as taken, not as unreachable, once an outage is over', async () => {
    await Promise.all([one.acquire('a', { permits: 2 }), one.acquire('a', { permits: 2 })]);
    for (const method of ['acquire', 'acquireOrQueue'] as const)
      one.store.intercept(method, () => Promise.reject(broken()));
    const alone = waits(one);
    await one.clock.advance(3_000);
    expect(alone.error).toMatchObject({ code: 'LOCK_BACKEND' });
    for (const method of ['acquire', 'acquireOrQueue'] as const) one.store.intercept(method);
    const error = await rejection(one.acquire('a', { permits: 2, wait: 0 }));
    expect(error).toMatchObject({ code: 'LOCK_NOT_ACQUIRED' });
  });

  it('does not keep an exclusive caller waiting for a permit that was reserved for another caller of its process', async () => {
    // For a lease this short, Redis does not grant the permit directly. It reserves it and wakes the process.
    const short = { permits: 2, ttl: 1_000 };
    const first = await one.acquire('a', short);
    const second = await other.acquire('a', short);
    const third = waits(one, short);
    const alone = waits(one);
    await settle();
    // `third` takes over this permit, so its process no longer needs the permit for which it has queued in Redis.
    await first.release();
    await settle();
    await third.value?.release();
    await settle();
    await second.release();
    await settle();
    expect(alone.state).toBe('fulfilled');
  });

  it('costs the readers of one process a single lease', async () => {
    const first = await one.acquire('a', READER);
    const calls = one.store.calls.length;
    const others = await Promise.all([one.acquire('a', READER), one.acquire('a', { ...READER, wait: 0 })]);
    expect(one.store.calls).toHaveLength(calls);
    await Promise.all([first, ...others].map((lock) => lock.release()));
    expect(await one.store.inner.inspect('a')).toBeNull();
  });

  it('costs each reader its own lease without a quantum', async () => {
    const engine = testEngine({ quantum: { handOvers: 0, ms: 20 } });
    const locks = [await engine.acquire('a', READER), await engine.acquire('a', READER)];
    expect(engine.store.of('acquire')).toHaveLength(2);
    expect(engine.store.of('renewQuantum')).toEqual([]);
    await Promise.all(locks.map((lock) => lock.release()));
  });

  it('stays with the other readers when the maxHold of one reader is over', async () => {
    const slow = await one.acquire('a', { ...READER, maxHold: 100 });
    const fine = await one.acquire('a', READER);
    await one.clock.advance(100);
    expect([slow.isHeld, fine.isHeld]).toEqual([false, true]);
    expect([await fine.release(), await slow.release()]).toEqual(['released', 'released']);
    expect(await one.store.inner.inspect('a')).toBeNull();
  });

  it.each<[string, Partial<AcquireOptions>, readonly [string, ...string[]]]>([
    ['several keys', { permits: 2 }, ['a', 'b']],
    ['minHold for readers', { ...READER, minHold: 10 }, ['a']],
  ])('cannot have %s', async (_, options, keys) => {
    await expect(rejection(one.acquire(keys, options))).resolves.toMatchObject({ code: 'LOCK_OPTIONS' });
  });
});
