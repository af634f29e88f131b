import { expect, it } from '@jest/globals';
import { claimTick } from '../../../../../lib/jobs/core/state/tick-key.js';
import { DEFAULT_OPTIONS } from '../../../../../lib/locks/options/lock-options.js';
import { twoProcesses } from '../../../../support/test-engine.js';
import { jobWith, MINUTE, tickAt } from '../sample-records.js';

it.each([
  ['stays taken for minHold, although the ttl is shorter', MINUTE - 1, 'lost'],
  ['is free after minHold', MINUTE + 1, 'won'],
])('the key of a tick whose replica has crashed %s', async (_, elapsed, kind) => {
  const [crashed, late] = twoProcesses();
  const { clock } = crashed;
  const now = (): number => clock.epoch();
  const job = jobWith({ minHold: MINUTE, lock: { ...DEFAULT_OPTIONS, ttl: 1_000 } });
  const tick = tickAt(now());
  expect(await claimTick(crashed.engine, job, tick, now)).toMatchObject({ kind: 'won' });

  // `block()` fires no timers, so the first replica neither renews nor releases the key, as if it had crashed.
  clock.block(elapsed);

  expect((await claimTick(late.engine, job, tick, now)).kind).toBe(kind);
});
