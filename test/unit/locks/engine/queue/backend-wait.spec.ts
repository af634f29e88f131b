import { beforeEach, describe, expect, it } from '@jest/globals';
import type { AcquireOptions } from '../../../../../lib/locks/engine/lock-engine.js';
import type { AcquireOutcome } from '../../../../../lib/locks/engine/store/lock-store.interface.js';
import { CancellationToken } from '../../../../../lib/util/cancellation-token.js';
import { broken, silence, type Rule } from '../../../../support/tapped-store.js';
import { testEngine, type TestEngine } from '../../../../support/test-engine.js';
import { watch } from '../../../../support/watch.js';

/** How the store behaves during one phase of a test, and how long that phase lasts. */
type Phase = readonly [state: 'fails' | 'silent' | 'works', ms: number];

const RULES: Readonly<Record<Phase[0], Rule | undefined>> = {
  fails: () => Promise.reject(broken()),
  silent: silence,
  works: undefined,
};
const OUTAGES: readonly Phase[] = Array.from({ length: 5 }, (): readonly Phase[] => [
  ['fails', 1_900],
  ['works', 4_000],
]).flat();

describe('backendWait', () => {
  let world: TestEngine;

  const become = (state: Phase[0]): void => {
    for (const method of ['acquire', 'acquireOrQueue'] as const) world.store.intercept(method, RULES[state]);
  };

  beforeEach(() => {
    world = testEngine();
  });

  it.each<[string, Partial<AcquireOptions>, isTaken: boolean, readonly Phase[], state: string]>([
    ['does not end early', { wait: 10_000 }, false, [['fails', 1_999]], 'pending'],
    ['ends while the store fails', { wait: 10_000 }, false, [['fails', 2_000]], 'LOCK_BACKEND'],
    ['ends while the store is silent', {}, false, [['silent', 2_000]], 'LOCK_BACKEND'],
    ['may be shorter', { wait: Infinity, backendWait: 500 }, false, [['fails', 500]], 'LOCK_BACKEND'],
    ['may be 0', { backendWait: 0 }, false, [['fails', 1]], 'LOCK_BACKEND'],
    ['may be longer than `wait`', { wait: 700, backendWait: Infinity }, false, [['fails', 700]], 'LOCK_BACKEND'],
    [
      'begins with the outage',
      { wait: 60_000 },
      true,
      [
        ['works', 5_000],
        ['fails', 2_000],
      ],
      'pending',
    ],
    [
      'ends after the outage began',
      { wait: 60_000 },
      true,
      [
        ['works', 5_000],
        ['fails', 4_000],
      ],
      'LOCK_BACKEND',
    ],
    ['begins anew with each outage', { wait: Infinity }, true, OUTAGES, 'pending'],
    [
      'includes a last try shortly before its end',
      {},
      false,
      [
        ['fails', 1_800],
        ['works', 190],
      ],
      'fulfilled',
    ],
  ])('%s', async (_, options, isTaken, phases, state) => {
    if (isTaken) await world.occupy();
    become(phases[0]?.[0] ?? 'works');
    const waiter = watch(world.acquire('a', options));
    for (const [next, ms] of phases) {
      become(next);
      await world.clock.advance(ms);
    }
    expect(waiter.error?.code ?? waiter.state).toBe(state);
  });

  it('does not cut `wait` short if it ends in a grace period, and the key is then held', async () => {
    const graceEndsAt = world.clock.now() + 2_500;
    Object.assign(world.store, { graceEndsIn: () => graceEndsAt - world.clock.now() });
    await world.occupy();
    become('fails');
    const waiter = watch(world.acquire('a', { wait: 10_000 }));
    const hangUp = new CancellationToken();
    const leaving = watch(world.acquire('a', { wait: 10_000, signal: new CancellationToken(hangUp) }));
    await world.clock.advance(1_000);

    // A grace period holds the next attempt back.
    const graceEnds = new Promise<void>((resolve) => void world.clock.setTimerAt(graceEndsAt, resolve));
    world.store.givesUp = false;
    for (const method of ['acquire', 'acquireOrQueue'] as const)
      world.store.intercept(method, (_, run) => graceEnds.then(run));
    await world.clock.advance(1_200);
    hangUp.cancel(new Error('The client has left.'));
    await world.clock.advance(6_900);
    expect([waiter.state, leaving.error]).toEqual(['pending', hangUp.reason]);
    await world.clock.advance(1_000);
    expect(waiter.error?.code).toBe('LOCK_NOT_ACQUIRED');
  });

  it('does not end if a reply arrives at the last moment', async () => {
    become('fails');
    const waiter = watch(world.acquire('a', { wait: 60_000, backendWait: 100 }));
    await world.clock.advance(1);
    let reply: (outcome: AcquireOutcome) => void = () => undefined;
    world.store.intercept('acquire', () => new Promise((resolve) => (reply = resolve)));
    await world.clock.advance(98);
    world.clock.ring(Infinity);
    reply({ status: 'taken', remaining: 600_000, holderWakesQueue: false });
    await world.clock.settle();
    expect(waiter.state).toBe('pending');
  });
});
