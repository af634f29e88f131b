// A lock from `acquire()` is in no async context, so a call that waits for it may be waiting for its own caller.
import { beforeEach, expect, it } from '@jest/globals';
import type { AcquireOptions } from '../../../../../lib/locks/engine/lock-engine.js';
import { runHolding } from '../../../../../lib/locks/engine/scope/async-scope.js';
import { lowerCaseOf, twoProcesses, type TestEngine } from '../../../../support/test-engine.js';
import { watch } from '../../../../support/watch.js';

type Keys = Parameters<TestEngine['acquire']>[0];

let one: TestEngine;
let other: TestEngine;
beforeEach(() => void ([one, other] = twoProcesses({ otherSpellingsOf: lowerCaseOf })));

async function namesAcquire(acquiring: Promise<unknown>): Promise<boolean> {
  const refusal = watch(acquiring);
  await one.clock.advance(200);
  await one.clock.settle();
  expect(refusal.error).toMatchObject({ code: 'LOCK_NOT_ACQUIRED' });
  return (refusal.error as Error).message.includes('acquire()');
}

it.each<[Keys, Keys, Partial<AcquireOptions>]>([
  ['a', 'a', {}],
  ['A', 'a', {}],
  ['a', 'A', {}],
  [['a', 'b'], 'b', {}],
  ['b', ['a', 'b'], {}],
  ['a', 'a', { permits: 2 }],
])('the refusal names a local acquire() of %j when %j is requested, with %j', async (held, keys, options) => {
  await one.acquire(held, { ...options, isManual: true });

  expect(await namesAcquire(one.acquire(keys, { wait: 100 }))).toBe(true);
  expect(await namesAcquire(one.acquire(keys, { wait: 0 }))).toBe(true);
  expect(await namesAcquire(other.acquire(keys, { wait: 100 }))).toBe(false);
});

it('does not name acquire() once the key has gone on to another kind of holder', async () => {
  const manual = await one.acquire('a', { isManual: true });
  const next = one.acquire('a');
  await Promise.all([manual.release(), next]);

  expect(await namesAcquire(one.acquire('a', { wait: 100, isManual: true }))).toBe(false);
});

it.each([true, false])('a call that waits for its turn learns whether acquire() has it: %s', async (isManual) => {
  const outer = await one.acquire('a');
  const share = (options: Partial<AcquireOptions>) =>
    runHolding(outer, () => one.acquire('a', { reentry: 'share', ...options }));
  await share({ isManual });

  expect(await namesAcquire(share({ wait: 100, isManual: true }))).toBe(isManual);
});
