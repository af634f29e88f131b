import { beforeEach, describe, expect, it } from '@jest/globals';
import { broken, silence } from '../../../../support/tapped-store.js';
import { testEngine, twoProcesses, type TestEngine } from '../../../../support/test-engine.js';
import { rejection, watch } from '../../../../support/watch.js';

describe('a caller that waits for a key', () => {
  let world: TestEngine;

  const tries = () => world.store.calls.filter(({ method }) => method === 'acquire' || method === 'acquireOrQueue');
  const leftBehind = async (): Promise<unknown> => [await world.store.inner.inspect('a'), world.clock.pending];

  beforeEach(() => {
    world = testEngine();
  });

  describe('wait', () => {
    it('may be longer than the ttl, because the lease only begins with the lock', async () => {
      await world.occupy('a', 3_000);
      const lock = watch(world.acquire('a', { ttl: 1_000, wait: 3_500 }));
      await world.clock.advance(3_100);
      expect(lock.state).toBe('fulfilled');
      expect(lock.value?.expiresAt).toBeGreaterThan(world.clock.epoch() + 800);
    });

    it.each([1, 50, 777, 10_000])('ends to the millisecond: %d', async (wait) => {
      await world.occupy();
      const waiter = watch(world.acquire('a', { wait }));
      await world.clock.advance(wait - 1);
      expect(waiter.state).toBe('pending');
      await world.clock.advance(1);
      expect(waiter.error).toMatchObject({
        code: 'LOCK_NOT_ACQUIRED',
        waitedMs: wait,
        message: `Lock "a" is already held (waited ${wait} ms).`,
      });
      expect(await leftBehind()).toMatchObject([{ value: 'foreign' }, 0]);
    });

    it('ends with LockNotAcquiredError even between two holders, because the key was taken all the time', async () => {
      const lock = await world.acquire('a');
      const waiter = watch(world.acquire('a', { wait: 300, ttl: 5_000 }));
      await world.clock.advance(200);
      world.store.intercept('acquireOrQueue', silence);
      await lock.release();
      await world.clock.advance(100);
      expect(waiter.error).toMatchObject({ code: 'LOCK_NOT_ACQUIRED', waitedMs: 300, retryAfterMs: 200 });
    });

    it('is cut short by a permanent failure', async () => {
      world.store.intercept('acquire', () => Promise.reject(broken({ transient: false })));
      const waiters = [1, 2, 3].map(() => watch(world.acquire('a', { wait: 60_000 })));
      await world.clock.advance(10);
      expect(waiters.map(({ error }) => error?.code)).toEqual(Array(3).fill('LOCK_BACKEND'));
      expect(world.clock.pending).toBe(0);
    });
  });

  const reason = new Error('the client is gone');

  it('sends no command if its signal has already aborted', async () => {
    expect(await rejection(world.acquire('a', { signal: AbortSignal.abort(reason) }))).toBe(reason);
    expect(world.store.calls).toEqual([]);
  });

  it('leaves the queue when it gives up, although a caller with a ticket has got the key for its process', async () => {
    const [holder, other] = twoProcesses();
    const ticket = await (await holder.acquire('a')).handOff();
    const waiter = watch(other.acquire('a', { wait: 150 }));
    await other.clock.advance(100);
    // Delay the reply to the waiter's next attempt, so that it arrives after the waiter has given up.
    other.store.intercept('acquireOrQueue', (_, run) =>
      run().then((outcome) => new Promise((resolve) => other.clock.setTimer(100, () => resolve(outcome)))),
    );
    other.store.reconnects();
    const lock = await other.acquire('a', { ticket });
    await other.clock.advance(101);
    expect([waiter.state, lock.isHeld]).toEqual(['rejected', true]);
    expect(await other.store.inner.inspect('a')).toMatchObject({ processes: 0 });
  });

  it('leaves the queue again if it is woken after giving up, because a late command may have queued it', async () => {
    await world.occupy();
    const waiter = watch(world.acquire('a', { wait: 100 }));
    await world.clock.advance(100);
    expect(waiter.state).toBe('rejected');
    world.store.calls.length = 0;
    world.store.listener?.onWake('a');
    expect(world.store.calls).toMatchObject([{ method: 'leaveQueue', key: 'a' }]);
  });

  describe('the sleep between two attempts', () => {
    it('differs from process to process', async () => {
      const firstRest = async (random: number): Promise<number> => {
        world = testEngine({ random: () => random });
        await world.occupy();
        void world.acquire('a', { wait: Infinity });
        await world.clock.advance(2_000);
        return (tries()[5]?.at ?? 0) - (tries()[4]?.at ?? 0);
      };
      expect(await firstRest(0.9)).toBeGreaterThan((await firstRest(0.1)) * 1.2);
    });

    it.each([
      ['long if no caller waits for a response', 'no', false],
      ['short while a late command may give the key to the process', 'unknown', true],
    ] as const)('is %s', async (_, applied, isShort) => {
      const [holder, other] = twoProcesses();
      await holder.acquire('a', { ttl: 600_000 });
      void other.acquire('a', { wait: Infinity });
      await other.clock.advance(100);
      other.store.intercept('acquireOrQueue', () => Promise.reject(broken({ applied })));
      other.store.reconnects();
      await other.clock.settle();
      other.store.intercept('acquireOrQueue');
      await other.clock.advance(500);
      other.store.calls.length = 0;
      await other.clock.advance(10_000);
      expect(other.store.of('acquireOrQueue').length > 0).toBe(isShort);
    });

    it('is no shorter while the store is down', async () => {
      world.store.intercept('acquire', () => Promise.reject(broken()));
      void world.acquire('a', { wait: Infinity, backendWait: Infinity });
      await world.clock.advance(10_000);
      world.store.calls.length = 0;
      await world.clock.advance(20_000);
      expect(world.store.of('acquire').length).toBeLessThanOrEqual(20);
      expect(world.store.of('acquire').length).toBeGreaterThanOrEqual(5);
    });
  });
});
