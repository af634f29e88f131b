import { beforeEach, describe, expect, it } from '@jest/globals';
import type { LockHandle } from '../../../../../lib/locks/engine/holder/lock-handle.js';
import type { AcquireOptions } from '../../../../../lib/locks/engine/lock-engine.js';
import type { TappedStore } from '../../../../support/tapped-store.js';
import { testEngine, twoProcesses, type TestEngine } from '../../../../support/test-engine.js';
import { watch, type Watched } from '../../../../support/watch.js';

const READER: Partial<AcquireOptions> = { permits: Infinity };
const ONCE: Partial<AcquireOptions> = { wait: 0 };
/** The one-way network latency. */
const WAY_MS = 20;

describe('simultaneous calls for one key:', () => {
  let one: TestEngine;
  let other: TestEngine;

  const calls = (count: number, options: Partial<AcquireOptions>, engine = one): Watched<LockHandle>[] =>
    Array.from({ length: count }, () => watch(engine.acquire('a', options)));
  const outcomes = (watched: readonly Watched<LockHandle>[]): unknown[] =>
    watched.map(({ state, error }) => error?.code ?? state);
  const all = (count: number, outcome: string): string[] => Array.from({ length: count }, () => outcome);

  /** Delays all commands and replies, as a distant server does. */
  const moveAway = (store: TappedStore, way = WAY_MS): void => {
    const passes = (): Promise<void> => new Promise((resolve) => one.clock.setTimer(way, resolve));
    for (const method of ['acquire', 'acquireOrQueue', 'renew', 'renewQuantum', 'release'] as const) {
      store.intercept(method, async (_, run) => {
        await passes();
        const outcome: unknown = await run();
        await passes();
        return outcome;
      });
    }
  };

  beforeEach(() => {
    [one, other] = twoProcesses();
  });

  it.each<[string, Partial<AcquireOptions>]>([
    ['a plain lock', {}],
    ['a reader', READER],
    ['one of two permits', { permits: 2 }],
  ])('a caller is not rejected because of a reply that is older than its call (%s)', async (_, options) => {
    const lock = await other.acquire('a');
    moveAway(one.store);
    const [first] = calls(1, { ...options, ...ONCE });
    // Redis has replied, but the reply has not arrived yet.
    await one.clock.advance(WAY_MS + 1);
    await lock.release();
    const [second] = calls(1, { ...options, ...ONCE });
    await one.clock.advance(3 * WAY_MS);
    expect(outcomes([first, second] as Watched<LockHandle>[])).toEqual(['LOCK_NOT_ACQUIRED', 'fulfilled']);
  });

  it('a single try ends in time, although the process first sends an attempt for a caller that can wait', async () => {
    const shared = { permits: 2 };
    await other.acquire('a', { ttl: 300, renew: false });
    calls(1, { ...shared, wait: Infinity });
    await one.clock.advance(200);
    moveAway(one.store, 300);
    const tries = calls(1, { ...shared, ...ONCE });
    await one.clock.advance(one.store.commandTimeout + 1);
    expect(outcomes(tries)).toEqual(['LOCK_NOT_ACQUIRED']);
  });

  it('callers that wait for a reply do not count as waiters, and those that wait for a holder do', async () => {
    one = testEngine({ maxWaiters: 2 });
    moveAway(one.store);
    const holders = calls(10, { permits: 10 });
    await one.clock.advance(2_000);
    expect(outcomes(holders)).toEqual(all(10, 'fulfilled'));
    const tooMany = calls(5, { permits: 10 });
    await one.clock.settle();
    expect(outcomes(tooMany)).toEqual([...all(2, 'pending'), ...all(3, 'LOCK_QUEUE_FULL')]);
  });

  it('callers that called together with the holder count as waiters once it has the key', async () => {
    one = testEngine({ maxWaiters: 2 });
    const watched = calls(5, {});
    await one.clock.settle();
    expect(outcomes(watched)).toEqual(['fulfilled', ...all(2, 'pending'), ...all(2, 'LOCK_QUEUE_FULL')]);
  });

  it('readers of all processes succeed as soon as the writer in front of them gives up', async () => {
    await one.acquire('a', READER);
    const writer = calls(1, { wait: 200 });
    await one.clock.advance(50);
    const readers = [...calls(1, { ...READER, wait: 800 }), ...calls(1, { ...READER, wait: 800 }, other)];
    await one.clock.advance(100);
    expect(outcomes(readers)).toEqual(all(2, 'pending'));
    await one.clock.advance(60);
    await one.clock.settle();
    expect(outcomes([...writer, ...readers])).toEqual(['LOCK_NOT_ACQUIRED', ...all(2, 'fulfilled')]);
  });

  it('callers that try once while all permits are taken share one command at a time', async () => {
    await Promise.all([other.acquire('a', { permits: 2 }), other.acquire('a', { permits: 2 })]);
    moveAway(one.store);
    const watched = calls(1, { permits: 2, wait: 60_000 });
    for (let ms = 0; ms < 1_000; ms += 1) {
      watched.push(...calls(1, { permits: 2, ...ONCE }));
      await one.clock.advance(1);
    }
    await one.clock.advance(100);
    expect(outcomes(watched)).toEqual(['pending', ...all(1_000, 'LOCK_NOT_ACQUIRED')]);
    const sent = one.store.of('acquire').length + one.store.of('acquireOrQueue').length;
    expect(sent).toBeLessThanOrEqual(1_100 / (2 * WAY_MS) + 2);
  });

  it.each<[string, Partial<AcquireOptions>, handOvers: number]>([
    ['callers with permits', { permits: 100 }, 128],
    ['readers with metadata', { ...READER, metadata: 'a report' }, 128],
    ['readers without a quantum', READER, 0],
  ])('a hundred %s succeed within five round trips, with one command each', async (_, options, handOvers) => {
    one = testEngine({ quantum: { handOvers, ms: 20 } });
    moveAway(one.store);
    const watched = calls(100, options);
    await one.clock.advance(5 * 2 * WAY_MS);
    expect(outcomes(watched)).toEqual(all(100, 'fulfilled'));
    expect(one.store.of('acquire')).toHaveLength(100);
  });

  it('a hundred readers with two different ttls need two commands', async () => {
    moveAway(one.store);
    const watched = calls(1, READER);
    await one.clock.advance(1);
    watched.push(...calls(50, { ...READER, ttl: 20_000 }), ...calls(50, READER));
    await one.clock.advance(3 * 2 * WAY_MS);
    expect(outcomes(watched)).toEqual(all(101, 'fulfilled'));
    expect(one.store.of('acquire')).toHaveLength(2);
  });

  it('all readers succeed together if their process has to check whether another one waits', async () => {
    one = testEngine({ quantum: { handOvers: 1, ms: 20 } });
    moveAway(one.store);
    const watched = calls(100, READER);
    await one.clock.advance(3 * 2 * WAY_MS);
    expect(outcomes(watched)).toEqual(all(100, 'fulfilled'));
  });

  it('callers that wait for a permit do not all send a command when one is free', async () => {
    const held = await Promise.all(Array.from({ length: 5 }, () => other.acquire('a', { permits: 5 })));
    const watched = calls(50, { permits: 5, wait: 60_000 });
    await one.clock.advance(100);
    const sent = one.store.calls.length;
    await held[0]?.release();
    await one.clock.advance(100);
    expect(outcomes(watched)).toEqual(['fulfilled', ...all(49, 'pending')]);
    expect(one.store.calls.length - sent).toBeLessThan(5);
  });
});
