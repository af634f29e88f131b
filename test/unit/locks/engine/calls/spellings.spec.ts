// A lock with a second spelling, when something goes wrong. test/app/nest/keys/spellings.spec.ts has the usual cases.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { beforeEach, expect, it } from '@jest/globals';
import { runHolding } from '../../../../../lib/locks/engine/scope/async-scope.js';
import { collectGarbage } from '../../../../support/collect-garbage.js';
import { eventually } from '../../../../support/eventually.js';
import { twoProcesses, lowerCaseOf, type TestEngine } from '../../../../support/test-engine.js';
import { watch } from '../../../../support/watch.js';

let one: TestEngine;
let other: TestEngine;
beforeEach(() => void ([one, other] = twoProcesses({ otherSpellingsOf: lowerCaseOf })));

it('releases the written key after the canonical one was stolen', async () => {
  const lock = await one.acquire('A', { ttl: 6_000 });
  await other.store.inner.forceRelease('a');
  await other.occupy('a');
  await one.clock.advance(2_500);

  expect([lock.isHeld, one.losses.length]).toEqual([false, 1]);
  await lock.release();
  expect(await other.engine.inspect('A')).toBeNull();
});

it('is not waited for by an inner call, if the lock that it shares lacks that spelling', async () => {
  const outer = await one.acquire('A', { isInternal: true });
  await other.acquire('a');

  expect((await runHolding(outer, () => one.acquire('A', { reentry: 'share', wait: 0 }))).isHeld).toBe(true);
});

it('counts maxHold from when it has both keys', async () => {
  await other.occupy('A', 700);
  const acquiring = watch(one.acquire('A', { maxHold: 1_000 }));

  await one.clock.advance(1_500);
  expect(acquiring.value?.isHeld).toBe(true);
  await one.clock.advance(500);
  expect(acquiring.value?.loss?.reason).toBe('maxHold');
});

it("does not end the next inner call's turn if it is lost and then forgotten", async () => {
  const outer = await one.acquire('a');
  let isCollected = false as boolean;
  const registry = new FinalizationRegistry(() => void (isCollected = true));
  const forget = async (): Promise<void> => {
    registry.register(await one.acquire('A', { origin: { location: undefined } }), undefined);
  };
  await runHolding(outer, forget);
  await one.engine.forceRelease('A');
  const share = () => runHolding(outer, () => one.acquire('a', { reentry: 'share', wait: 0 }));
  await share();

  await eventually(() => {
    collectGarbage();
    return isCollected;
  });
  // Each registry is cleaned up in a task of its own.
  await nextTurn();

  await expect(share()).rejects.toMatchObject({ code: 'LOCK_NOT_ACQUIRED' });
});
