import { beforeEach, describe, expect, it, jest } from '@jest/globals';
import type { Lock } from '../../../../lib/api/interfaces/lock.interface.js';
import { LeaderElection } from '../../../../lib/locks/engine/leader-election.js';
import { DEFAULT_OPTIONS } from '../../../../lib/locks/options/lock-options.js';
import { Checkpoint } from '../../../support/checkpoint.js';
import { broken } from '../../../support/tapped-store.js';
import { testEngine, type TestEngine } from '../../../support/test-engine.js';
import { watch, type Watched } from '../../../support/watch.js';

const OPTIONS = { ...DEFAULT_OPTIONS, wait: Infinity, backendWait: Infinity };

describe('LeaderElection: candidates', () => {
  let world: TestEngine;
  let leaders: LeaderElection;
  const log = {
    leaderFailed: jest.fn(),
    leaderInterrupted: jest.fn(),
    leaderReturned: jest.fn(),
    leadRefused: jest.fn(),
  };

  beforeEach(() => {
    world = testEngine();
    leaders = new LeaderElection({ engine: world.engine, clock: world.clock, log });
    jest.clearAllMocks();
  });

  const lead = (fn: (lock: Lock) => unknown, options = {}): Watched<void> =>
    watch(leaders.lead('a', { ...OPTIONS, ...options }, fn));

  it('report a permanent failure once, and again only after they have led', async () => {
    const refuse = (reason: string): void =>
      world.store.intercept('acquire', () => Promise.reject(broken({ transient: false, cause: new Error(reason) })));
    const stage = new Checkpoint();
    const led = lead(() => stage.pass());
    const reported = (): string[] => log.leadRefused.mock.calls.map(([, error]) => (error as Error).message);
    refuse('NOPERM one');
    await world.clock.advance(0);
    stage.letOne();
    await world.clock.advance(10_000);
    expect(reported()).toEqual([expect.stringContaining('lock "a"')]);
    refuse('NOPERM other');
    await world.clock.advance(10_000);
    expect(reported()).toHaveLength(2);
    world.store.intercept('acquire');
    await world.clock.advance(1_000);
    expect(stage.inside).toBe(1);
    refuse('NOPERM other');
    stage.letOne();
    await world.clock.advance(10_000);
    expect(reported()).toHaveLength(3);
    expect(led.state).toBe('pending');
    leaders.close();
    await world.clock.settle();
    expect(led.state).toBe('fulfilled');
  });

  it('report an error after the abort as an interruption, not as a failure', async () => {
    const led = lead(async ({ signal }) => {
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
      throw new Error('could not save');
    });
    await world.clock.settle();
    leaders.close();
    await world.clock.settle();
    expect([led.state, log.leaderFailed.mock.calls]).toEqual(['fulfilled', []]);
    expect(log.leaderInterrupted.mock.calls).toEqual([['a', new Error('could not save')]]);
  });

  it('report an error as a failure, even if the release finds the lock gone', async () => {
    lead(async () => {
      await world.store.inner.forceRelease('a');
      throw new Error('could not save');
    });
    await world.clock.advance(100);
    expect(log.leaderFailed.mock.calls).toEqual([['a', new Error('could not save')]]);
  });

  it.each([
    ['at once', 0, 1_000],
    ['after 300 ms', 300, 1_300],
    ['after a second', 1_000, 1_000],
  ])('call a function that returns %s at most once a second', async (_, length, period) => {
    const fn = jest.fn(() => new Promise<void>((resolve) => world.clock.setTimer(length, resolve)));
    lead(fn);
    await world.clock.advance(10 * period + 100);
    expect(fn.mock.calls.length).toBeGreaterThanOrEqual(10);
    expect(fn.mock.calls.length).toBeLessThanOrEqual(11);
    expect(log.leaderReturned.mock.calls).toEqual(length < 1_000 ? [['a']] : []);
  });

  it('call a function at most once a second if it loses its lock immediately', async () => {
    const fn = jest.fn(() => world.engine.forceRelease('a'));
    lead(fn);
    await world.clock.advance(10_100);
    expect([fn.mock.calls.length, log.leaderReturned.mock.calls]).toEqual([11, []]);
  });

  it('do not warn of a function that they never called, at whichever step they are stopped', async () => {
    const calls: number[] = [];
    for (let steps = 0; steps < 30; steps += 1) {
      const stop = new AbortController();
      const fn = jest.fn(({ signal }: Lock) => new Promise((resolve) => signal.addEventListener('abort', resolve)));
      const led = lead(fn, { signal: stop.signal });

      for (let step = 0; step < steps; step += 1) await Promise.resolve();
      stop.abort();
      await world.clock.settle();
      expect([steps, led.state, log.leaderReturned.mock.calls]).toEqual([steps, 'fulfilled', []]);
      calls.push(fn.mock.calls.length);
    }

    // Check that the first round aborted before `fn` was called, and the last round after that.
    expect([calls.at(0), calls.at(-1)]).toEqual([0, 1]);
  });

  it('end without an error if a foreign signal aborts without a reason', async () => {
    const signal = new EventTarget() as AbortSignal;
    Object.assign(signal, { aborted: false });
    await world.occupy();
    const led = lead(jest.fn(), { signal });
    await world.clock.settle();
    signal.dispatchEvent(new Event('abort'));
    await world.clock.settle();
    expect([led.state, log.leadRefused.mock.calls]).toEqual(['fulfilled', []]);
  });
});
