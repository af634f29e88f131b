import { beforeEach, describe, expect, it } from '@jest/globals';
import { tokenCountFor } from '../../../../../lib/locks/engine/lease/quantum.js';
import type { RenewQuantumOutcome } from '../../../../../lib/locks/engine/store/lock-store.interface.js';
import { MemoryServer } from '../../../../../lib/locks/stores/memory/memory-server.js';
import { deferred, type Deferred } from '../../../../support/deferred.js';
import { FakeClock } from '../../../../support/fake-clock.js';
import { TappedStore } from '../../../../support/tapped-store.js';
import { testEngine, type TestEngine } from '../../../../support/test-engine.js';

describe('sharing a key with other processes', () => {
  let world: TestEngine;

  beforeEach(() => {
    world = testEngine();
  });

  it('no caller waits for Redis if a quantum runs out of time before it runs out of tokens', async () => {
    const sleep = (ms: number) => new Promise<void>((resolve) => world.clock.setTimer(ms, resolve));
    world.store.intercept('renewQuantum', (_, run) => sleep(3).then(run));

    const first = await world.acquire('a');
    const servedAt: number[] = [];
    for (let caller = 0; caller < 100; caller += 1) {
      void world.acquire('a').then(async (lock) => {
        servedAt.push(world.clock.now());
        await sleep(1);
        await lock.release();
      });
    }
    await first.release();
    await world.clock.advance(200);

    expect(servedAt).toHaveLength(100);
    // Ignore the first ten callers, because the first batch of reserved fencing tokens is too small to avoid a wait.
    const later = servedAt.slice(10);
    expect(Math.max(...later) - Math.min(...later)).toBe(later.length - 1);
  });

  describe('callers that are done before Redis has said whether another process waits', () => {
    let reply: Deferred<RenewQuantumOutcome>;
    let served: number;
    let relays: number;

    beforeEach(async () => {
      relays = 0;
      world.store.renewQuantum = () => {
        relays += 1;
        reply = deferred();
        return reply.promise;
      };
      served = 0;
      const first = await world.acquire('a');
      for (let caller = 0; caller < 400; caller += 1)
        void world.acquire('a', { wait: Infinity }).then((lock) => {
          served += 1;
          return lock.release();
        });
      await first.release();
      await world.clock.settle();
    });

    it('send no second command, and continue with the reply', async () => {
      expect(relays).toBe(1);
      const before = served;
      reply.resolve({ status: 'kept', fencingToken: 2 ** 52 });
      await world.clock.settle();
      expect(served).toBeGreaterThan(before);
      expect(relays).toBe(2);
    });

    it('queue behind another process that waits', async () => {
      reply.resolve({ status: 'wanted' });
      await world.clock.settle();
      expect(world.store.calls.map(({ method }) => method).slice(1, 3)).toEqual(['release', 'acquireOrQueue']);
    });
  });
});

it.each([100, 500, 1_500, 2_500])(
  'if holders never release their lease of %d ms, processes follow each other in order and without delay',
  async (ttl) => {
    const PROCESSES = 12;
    const clock = new FakeClock();
    const server = new MemoryServer(clock);
    const processes = Array.from({ length: PROCESSES }, (_, index) => {
      const store = new TappedStore(clock, server);
      store.subscribe = (listener) => store.inner.subscribe(listener);
      return testEngine({ clock, store, random: () => ((index * 7) % PROCESSES) / PROCESSES });
    });
    const served: number[] = [];
    const begin = clock.now();
    for (const [index, { acquire }] of processes.entries()) {
      void acquire('a', { ttl, renew: false, wait: Infinity }).then(() => served.push(index));
      await clock.advance(5);
    }
    while (served.length < PROCESSES && clock.now() < begin + 2 * PROCESSES * ttl + 5_000) await clock.advance(10);
    expect(served).toEqual(processes.map((_, index) => index));
    expect(clock.now() - begin).toBeLessThan((PROCESSES - 1) * Math.max(ttl + 20, 320));
  },
);

describe('the number of fencing tokens that a process reserves', () => {
  const QUANTUM = { handOvers: 1_000, ms: 20 };

  it('suffices for all waiting callers, up to a quantum', () => {
    expect(tokenCountFor(QUANTUM, 5, 0)).toBeGreaterThanOrEqual(10);
    expect(tokenCountFor({ handOvers: 50, ms: 20 }, 50, 0)).toBe(51);
    expect(tokenCountFor({ handOvers: 0, ms: 20 }, 500, 500)).toBe(1);
  });

  it('grows after a lease that needed more, up to a quantum', () => {
    expect(tokenCountFor(QUANTUM, 5, 100)).toBe(200);
    expect(tokenCountFor(QUANTUM, 5, 800)).toBe(1_001);
  });

  it('stays limited for thousands of waiting callers if the last lease used few tokens', () => {
    expect(tokenCountFor(QUANTUM, 5_000, 10)).toBeLessThanOrEqual(128);
  });

  it('is small for a single caller, so the tokens never get ahead of the clock of the server', () => {
    // Tokens follow the server's clock at one per µs, and two round trips take over 20 µs even on loopback.
    expect(tokenCountFor({ handOvers: 10_000, ms: 20 }, 1, 1)).toBeLessThan(20);
  });
});
