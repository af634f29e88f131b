// Inner calls with `reentry: 'share'` take turns.
import { beforeEach, describe, expect, it } from '@jest/globals';
import { LockNotAcquiredError, LockReentryError } from '../../../../../lib/index.js';
import type { LockHandle } from '../../../../../lib/locks/engine/holder/lock-handle.js';
import type { AcquireOptions } from '../../../../../lib/locks/engine/lock-engine.js';
import { runHolding } from '../../../../../lib/locks/engine/scope/async-scope.js';
import { READERS } from '../../../../../lib/locks/engine/store/permits.js';
import { testEngine, type TestEngine } from '../../../../support/test-engine.js';
import { watch } from '../../../../support/watch.js';

type Keys = Parameters<TestEngine['acquire']>[0];

let one: TestEngine;
beforeEach(() => void (one = testEngine()));

const share = (outer: LockHandle, keys: Keys = 'a', options: Partial<AcquireOptions> = {}) =>
  runHolding(outer, () => one.acquire(keys, { reentry: 'share', ...options }));

/** Starts an inner call for each item, and says which of them have their turn. */
async function running(outer: LockHandle, calls: readonly Partial<AcquireOptions>[]): Promise<boolean[]> {
  const watched = calls.map((options) => watch(share(outer, 'a', options)));
  await one.clock.advance(1);
  return watched.map(({ value }) => value !== undefined);
}

describe('the inner calls of one holder', () => {
  it.each([
    ['writers', 1, [1, 1], [true, false]],
    ['readers', 1, [READERS, READERS, 1], [true, true, false]],
    ['a reader behind a writer', 1, [1, READERS], [true, false]],
    ['two permits', 1, [2, 2, 2], [true, true, false]],
    ['readers under a reader', READERS, [READERS, READERS], [true, true]],
    ['calls under one permit', 3, [3, 3], [true, false]],
  ])('run as their kinds allow: %s', async (_, outer, inner, expected) => {
    const calls = inner.map((permits) => ({ permits }));
    expect(await running(await one.acquire('a', { permits: outer }), calls)).toEqual(expected);
  });

  it('get their turns in order, without a command', async () => {
    const outer = await one.acquire('a');
    const commands = one.store.calls.length;
    const order: number[] = [];

    await Promise.all([1, 2, 3].map((id) => one.engine.hold(share(outer), () => order.push(id))));

    expect([order, one.store.calls.length]).toEqual([[1, 2, 3], commands]);
  });

  it.each([READERS, 2])('pass a waiting writer to join a call with %d permits', async (permits) => {
    const outer = await one.acquire('a');
    const first = await share(outer);
    const calls = [permits, 1, permits].map((each) => watch(share(outer, 'a', { permits: each })));

    await Promise.all([first.release(), one.clock.advance(1)]);
    expect(calls.map(({ value }) => value !== undefined)).toEqual([true, false, true]);
  });

  it('take turns at each depth', async () => {
    const inner = await share(await one.acquire('a'));
    expect(await running(inner, [{}, {}])).toEqual([true, false]);
  });

  it('only wait for calls with a common key, and block nobody while they wait', async () => {
    const outer = await one.acquire(['a', 'b']);
    const first = await share(outer, 'a');
    const both = watch(share(outer, ['a', 'b']));

    await (await runHolding(outer, () => share(first, 'b', { wait: 0 }))).release();
    expect(both.value).toBeUndefined();

    await first.release();
    await one.clock.advance(1);
    expect(both.value?.isHeld).toBe(true);
  });

  it('wait for a deeper call that nobody awaits, even after the holder has released', async () => {
    const outer = await one.acquire('a');
    const first = await share(outer);
    const deeper = await share(first);
    const second = watch(share(outer));

    await Promise.all([first.release(), outer.release(), one.clock.advance(1)]);
    expect(second.value).toBeUndefined();

    await Promise.all([deeper.release(), one.clock.advance(1)]);
    expect(second.value?.fencingToken).toBe(outer.fencingToken);
    await second.value?.release();
    expect(await one.engine.inspect('a')).toBeNull();
  });

  it('give up when their wait ends or their signal aborts, and leave no trace', async () => {
    const outer = await one.acquire('a');
    const first = await share(outer);
    const stop = new AbortController();
    const calls = [{ wait: 0 }, { wait: 100 }, { signal: stop.signal }].map((each) => watch(share(outer, 'a', each)));

    stop.abort('gone');
    await one.clock.advance(99);
    expect(calls.map(({ error }) => error)).toEqual([expect.any(LockNotAcquiredError), undefined, 'gone']);
    await one.clock.advance(1);
    expect(calls[1]?.error).toMatchObject({ code: 'LOCK_NOT_ACQUIRED', waitedMs: 100 });

    await Promise.all([first.release(), outer.release()]);
    expect(await one.engine.inspect('a')).toBeNull();
  });

  it('acquire the key anew if the lock was lost while they waited', async () => {
    const outer = await one.acquire('a');
    const first = await share(outer);
    const second = watch(share(outer));

    await one.engine.forceRelease('a');
    await Promise.all([first.release(), one.clock.advance(1)]);

    expect(second.value?.isHeld).toBe(true);
    expect(second.value?.fencingToken).toBeGreaterThan(outer.fencingToken);
  });

  it('cannot write under an inner reader, which other readers may run beside', async () => {
    const reader = await share(await one.acquire('a'), 'a', { permits: READERS });
    await expect(share(reader)).rejects.toThrow(LockReentryError);
  });
});
