import { beforeEach, describe, expect, it } from '@jest/globals';
import type { AcquireOptions } from '../../../../lib/locks/engine/lock-engine.js';
import { isDueToStall } from '../../../../lib/locks/engine/store/store-failure.js';
import { broken, silence, type Rule } from '../../../support/tapped-store.js';
import { testEngine, type TestEngine } from '../../../support/test-engine.js';
import { watch } from '../../../support/watch.js';

const ROUND_TRIP_MS = 10;
const TTL = 3_000;
const STALL_MS = 60_000;

describe('a process that is blocked', () => {
  let world: TestEngine;

  /** Delays the reply by `ms`. Redis executes the command before or after that delay. */
  const replyAfter =
    (ms: number, executes: 'before' | 'after' = 'before'): Rule =>
    async (_, run) => {
      const reply = executes === 'before' ? run() : undefined;
      await new Promise<void>((resolve) => world.clock.setTimer(ms, resolve));
      return reply ?? run();
    };

  const block = async (ms = STALL_MS): Promise<void> => {
    await world.clock.settle();
    world.clock.block(ms);
    await world.clock.advance(0);
  };

  beforeEach(() => {
    world = testEngine();
    world.store.givesUp = false;
    for (const method of ['acquire', 'acquireOrQueue', 'reserve', 'renew'] as const) {
      world.store.intercept(method, replyAfter(ROUND_TRIP_MS));
    }
  });

  describe.each<[string, 'a' | ['a', 'b'], Partial<AcquireOptions>]>([
    ['a caller that waits', 'a', {}],
    ['a single try', 'a', { wait: 0 }],
    ['a caller of several keys', ['a', 'b'], {}],
    ['a single try for several keys', ['a', 'b'], { wait: 0 }],
  ])('%s', (_, keys, options) => {
    it.each([0, ROUND_TRIP_MS + 1])('gets a valid lock after two stalls that begin after %d ms', async (ms) => {
      world.store.intercept('acquire', replyAfter(2 * ROUND_TRIP_MS));
      const call = watch(world.acquire(keys, { ttl: TTL, ...options }));
      await world.clock.advance(ms);
      await block();
      await block();
      await world.clock.advance(100);

      expect(call.error).toBeUndefined();
      expect(call.value?.isHeld).toBe(true);
      expect(await world.store.inner.inspect('a')).not.toBeNull();
    });

    it('gets an error about the stalls if each lease ends during one', async () => {
      const call = watch(world.acquire(keys, { ttl: TTL, ...options }));
      for (let turn = 0; turn < 20; turn += 1) await block();

      expect(call.error).toMatchObject({ code: 'LOCK_BACKEND', message: expect.stringContaining('blocked') });
      expect(isDueToStall(call.error)).toBe(true);
    });
  });

  it('notices a stall during an attempt that outlasts an earlier one', async () => {
    const first = watch(world.acquire('a', { ttl: TTL, wait: 0 }));
    await world.clock.advance(ROUND_TRIP_MS / 2);
    const second = watch(world.acquire('b', { ttl: TTL, wait: 0 }));
    await world.clock.advance(ROUND_TRIP_MS / 2);
    await block();
    await world.clock.advance(ROUND_TRIP_MS);

    expect([first.state, second.state]).toEqual(['fulfilled', 'fulfilled']);
  });

  it('blames a Redis that is slower than the lease, also after a stall', async () => {
    world.store.intercept('acquire', replyAfter(3 * TTL));
    const call = watch(world.acquire('a', { ttl: TTL, wait: 0 }));
    await block(TTL);
    await world.clock.advance(2 * TTL);

    expect(call.error).toMatchObject({ code: 'LOCK_BACKEND' });
    expect(isDueToStall(call.error)).toBe(false);
  });

  it('sends an attempt again after a stall, however many replies of Redis were too slow before', async () => {
    let attempts = 0;
    const slowFourTimes: Rule = (call, run) => replyAfter(++attempts <= 4 ? TTL : ROUND_TRIP_MS)(call, run);
    world.store.intercept('acquire', slowFourTimes);
    const call = watch(world.acquire('a', { ttl: TTL, wait: Infinity, backendWait: Infinity }));
    while (attempts < 5) await world.clock.advance(ROUND_TRIP_MS / 2);
    await block();
    await world.clock.advance(ROUND_TRIP_MS);

    expect(call.value?.isHeld).toBe(true);
  });

  it.each([0, 50])('waits for an attempt that another caller has sent, with a wait of %d ms', async (wait) => {
    // The command is delayed by a timer, so it only reaches Redis after the event loop stall below.
    world.store.intercept('acquire', async (call, run) => {
      await replyAfter(1)(call, () => Promise.resolve());
      return replyAfter(ROUND_TRIP_MS)(call, run);
    });
    const calls = [0, 1].map(() => watch(world.acquire('a', { wait })));
    await block(5_000);
    await world.clock.advance(100);

    expect(calls.map(({ error }) => error?.code)).toEqual([undefined, 'LOCK_NOT_ACQUIRED']);
  });

  it.each(['before', 'after'])('does not use up backendWait with a stall %s a failure', async (when) => {
    world.store.intercept('acquire', (call) =>
      replyAfter(ROUND_TRIP_MS, 'after')(call, () => Promise.reject(broken())),
    );
    const call = watch(world.acquire('a', { wait: 2 * STALL_MS, backendWait: 2_000 }));
    if (when === 'after') await world.clock.advance(ROUND_TRIP_MS);
    await block();

    await world.clock.advance(1_000);
    expect(call.state).toBe('pending');
    await world.clock.advance(1_000);
    expect(call.error).toMatchObject({ code: 'LOCK_BACKEND' });
  });

  it.each([['a'], [['a', 'b']]] as const)('gives up %j near backendWait while a failure is certain', async (keys) => {
    for (const method of ['acquire', 'acquireOrQueue', 'reserve'] as const) {
      world.store.intercept(method, () => Promise.reject(broken({ certainUntil: world.clock.now() })));
    }
    const call = watch(world.acquire(keys, { wait: Infinity, backendWait: 2_000 }));

    for (let turn = 0; turn < 3; turn += 1) await block(600);
    expect(call.state).toBe('pending');
    for (let turn = 0; turn < 2; turn += 1) await block(600);
    expect(call.error).toMatchObject({ code: 'LOCK_BACKEND', message: expect.not.stringContaining('blocked') });
  });

  it.each([
    [1_999, 'pending'],
    [2_000, 'rejected'],
  ])(
    'only counts a stall once the outage has outlasted backendWait: after %d ms, it is %s',
    async (outageMs, state) => {
      const failure = broken({ certainUntil: world.clock.now() + 2_200, outageMs });
      world.store.intercept('acquire', () => Promise.reject(failure));
      const call = watch(world.acquire('a', { wait: Infinity, backendWait: 2_000 }));

      await block(2_300);
      expect(call.state).toBe(state);
    },
  );

  it('still gives Redis many event loop turns after a certain failure, however little of backendWait is left', async () => {
    const failure = broken({ certainUntil: world.clock.now() + 1_800 });
    world.store.intercept('acquire', () => Promise.reject(failure));
    const call = watch(world.acquire('a', { wait: Infinity, backendWait: 2_000 }));

    for (let turn = 0; turn < 12; turn += 1) await block();
    expect(call.state).toBe('pending');
  });

  it('only counts a stall for as long as the failure was certain', async () => {
    const failure = broken({ certainUntil: world.clock.now() + 1_000 });
    world.store.intercept('acquire', () => Promise.reject(failure));
    const call = watch(world.acquire('a', { wait: Infinity, backendWait: 2_000 }));
    await block();

    await world.clock.advance(900);
    expect(call.state).toBe('pending');
    await world.clock.advance(200);
    expect(call.error).toMatchObject({ code: 'LOCK_BACKEND' });
  });

  it.each([['a'], [['a', 'b']]] as const)('names the stall in which its wait for %j has ended', async (keys) => {
    await world.occupy('a', 2_000);
    const call = watch(world.acquire(keys, { wait: 5_000 }));
    await world.clock.advance(1_500);
    await block();
    await world.clock.advance(1_000);

    expect(call.value?.isHeld === true || /blocked/u.test(call.error.message)).toBe(true);
  });

  it('names the stall if a lease ends just before its renewal is read', async () => {
    const call = watch(world.acquire('a', { ttl: TTL }));
    await world.clock.advance(TTL / 3 + 1);
    await block((2 * TTL) / 3);

    expect(call.value?.signal.reason).toMatchObject({ reason: 'expired', message: expect.stringContaining('blocked') });
  });

  it('names the stall if it leaves a renewal too little time', async () => {
    const call = watch(world.acquire('a', { ttl: TTL }));
    await world.clock.advance(ROUND_TRIP_MS);
    await block((call.value?.expiresAt ?? 0) - world.clock.epoch() - ROUND_TRIP_MS / 2);
    await world.clock.advance(ROUND_TRIP_MS);

    expect(call.value?.signal.reason).toMatchObject({ reason: 'expired', message: expect.stringContaining('blocked') });
  });

  it('blames Redis for a lost lock if Redis had enough time to renew it before the stall', async () => {
    world.store.intercept('renew', silence);
    const call = watch(world.acquire('a', { ttl: TTL }));
    await world.clock.advance((2 * TTL) / 3);
    await block();

    expect(call.value?.signal.reason).toMatchObject({ reason: 'unreachable' });
  });

  it('does not blame Redis if a key expires while the stall delays its release', async () => {
    world.store.intercept('release', replyAfter(ROUND_TRIP_MS, 'after'));
    const call = watch(world.acquire('a', { ttl: TTL }));
    await world.clock.advance(ROUND_TRIP_MS);
    const release = call.value?.release();
    await block();

    expect(await release).toBe('expired');
    expect(world.losses.map(({ message }) => message)).toEqual([expect.not.stringContaining('Redis')]);
  });
});
