// Several keys and several spellings are the same kind of lock, so each case runs for all of them.
import { beforeEach, describe, expect, it } from '@jest/globals';
import { NO_MONITOR, type MonitoredLock } from '../../../../../lib/locks/engine/context/lock-monitor.interface.js';
import type { AcquireOptions } from '../../../../../lib/locks/engine/lock-engine.js';
import { runHolding } from '../../../../../lib/locks/engine/scope/async-scope.js';
import { broken } from '../../../../support/tapped-store.js';
import { lowerCaseOf, testEngine, type TestEngine } from '../../../../support/test-engine.js';
import { watch } from '../../../../support/watch.js';

let world: TestEngine;
let events: [type: string, keys: readonly string[]][];

beforeEach(() => {
  events = [];
  const record = (type: string) => (lock: MonitoredLock) => void events.push([type, lock.keys]);
  const listeners = { held: record('held'), released: record('released'), lost: record('lost') };
  world = testEngine({ otherSpellingsOf: lowerCaseOf, monitor: { ...NO_MONITOR, monitorsLocks: true, ...listeners } });
});

const ttlOf = async (key: string) => (await world.store.inner.inspect(key))?.ttl;

describe.each([
  ['two keys', ['a', 'b'], 'b'],
  ['two spellings', ['A'], 'A'],
  ['two keys in two spellings', ['A', 'B'], 'B'],
] as const)('a lock with %s', (_, keys, otherKey) => {
  it.each([200, 60_000])('keeps the ttl of each part if extend(%d) fails for one', async (ttl) => {
    const lock = await world.acquire(keys, { ttl: 3_000 });
    world.store.intercept('renew', async ({ key }, run) => {
      const outcome = await run();
      if (key === 'a') throw broken({ applied: 'unknown' });
      return outcome;
    });
    await expect(lock.extend(ttl)).rejects.toMatchObject({ code: 'LOCK_BACKEND' });
    world.store.intercept('renew');
    await world.clock.advance(3_000);

    expect(await ttlOf(otherKey)).toBeGreaterThan(1_500);
    expect(await ttlOf(otherKey)).toBeLessThanOrEqual(3_000);
  });

  it('is extended as a whole by an inner call that shares one key', async () => {
    const outer = await world.acquire(keys, { ttl: 1_000, renew: false });
    const inner = await runHolding(outer, () => world.acquire('a', { reentry: 'share' }));
    await inner.extend(5_000);
    await world.clock.advance(4_000);

    expect([outer.isHeld, inner.isHeld]).toEqual([true, true]);
  });

  it('is extended by an inner call although the outer call returns meanwhile', async () => {
    const outer = await world.acquire(keys, { ttl: 1_000, renew: false });
    const inner = await runHolding(outer, () => world.acquire('a', { reentry: 'share' }));
    await Promise.all([inner.extend(5_000), outer.release()]);
    await world.clock.advance(4_000);

    expect(inner.isHeld).toBe(true);
  });

  it('is held and released once, with the keys array of its handle, when its last key is released', async () => {
    const outer = await world.acquire(keys);
    const inner = await runHolding(outer, () => world.acquire('a', { reentry: 'share' }));
    await outer.release();
    expect(events.map(([type]) => type)).toEqual(['held']);

    await inner.release();
    expect(events.map(([type, each]) => [type, each === outer.keys])).toEqual([
      ['held', true],
      ['released', true],
    ]);
  });

  it.each<[string, Partial<AcquireOptions>, () => void]>([
    ['an outage', { ttl: 3_000 }, () => world.store.intercept('renew', () => Promise.reject(broken()))],
    ['maxHold', { maxHold: 1_000 }, () => undefined],
    ['a shutdown', {}, () => void world.engine.shutdown.close()],
  ])('is lost once, with one line in the log, by %s', async (_, options, cause) => {
    const lock = await world.acquire(keys, options);
    // A listener that releases at once must not hide the loss.
    lock.signal.addEventListener('abort', () => void lock.release());
    cause();
    await world.clock.advance(4_000);

    expect(world.losses).toEqual([lock.signal.reason]);
    expect(events.map(([type]) => type)).toEqual(['held', 'lost']);
  });

  it('ends the inner calls on its other keys when it is lost', async () => {
    const outer = await world.acquire(keys, { ttl: 3_000 });
    const inner = await runHolding(outer, () => world.acquire('a', { reentry: 'share' }));
    await world.store.inner.forceRelease(otherKey);
    await world.clock.advance(1_000);

    expect(inner.signal.reason).toBe(outer.signal.reason);
    expect(inner.isHeld).toBe(false);
  });

  it('reports nothing if its caller is refused', async () => {
    await world.occupy(otherKey);
    const lock = watch(world.acquire(keys, { wait: 3_000 }));
    await world.clock.advance(3_100);

    expect([lock.state, events]).toEqual(['rejected', []]);
  });
});

it('lends all its keys to a call within one that shares only some', async () => {
  const share = (keys: readonly [string, ...string[]]) => world.acquire(keys, { reentry: 'share' });
  const { engine } = world;
  const innermost = () => engine.hold(share(['a', 'b']), ({ isHeld }) => isHeld);

  expect(await engine.hold(world.acquire(['a', 'b']), () => engine.hold(share(['a']), innermost))).toBe(true);
});

it('leaves the other keys to expire if an operator releases one, because their holder may still write', async () => {
  const lock = await world.acquire(['a', 'b'], { ttl: 3_000 });
  await world.engine.forceRelease('b');
  await world.clock.advance(2_000);
  expect([lock.isHeld, await ttlOf('a')]).toEqual([false, 1_000]);
});
