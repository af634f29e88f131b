import { beforeEach, describe, expect, it } from '@jest/globals';
import { EventEmitter, getEventListeners } from 'node:events';
import { getHeapStatistics } from 'node:v8';
import { CancellationToken } from '../../../../lib/util/cancellation-token.js';
import { testEngine, type TestEngine } from '../../../support/test-engine.js';
import { watch } from '../../../support/watch.js';

/** An `EventEmitter` warns of a leak from the eleventh listener on. */
const MANY = 20;

describe('the signal of a caller', () => {
  let world: TestEngine;

  beforeEach(() => {
    world = testEngine();
  });

  it.each<[string, readonly [string, ...string[]]]>([
    ['one key', ['a']],
    ['several keys', ['a', 'b']],
  ])('gets one listener for all callers that wait for %s', async (_, keys) => {
    await world.occupy();
    const controller = new AbortController();
    const { signal } = controller;
    const listeners = (): number => getEventListeners(signal, 'abort').length;
    const wait = (ms: number) => watch(world.acquire(keys, { wait: ms, signal }));
    const impatient = Array.from({ length: MANY }, () => wait(1_000));
    const longWaits = Array.from({ length: MANY }, () => wait(60_000));
    await world.clock.advance(0);
    expect(listeners()).toBe(1);
    await world.clock.advance(1_500);
    expect(new Set(impatient.map(({ error }) => error?.code))).toEqual(new Set(['LOCK_NOT_ACQUIRED']));
    expect(listeners()).toBe(1);
    controller.abort('enough');
    await world.clock.advance(0);
    expect(new Set(longWaits.map(({ error }) => error))).toEqual(new Set(['enough']));
    expect(listeners()).toBe(0);
  });

  it('may be a polyfill, and has a listener only while the caller waits', async () => {
    // Polyfills built signals like this before Node had `AbortSignal`.
    const emitter = new EventEmitter();
    const signal = {
      aborted: false,
      reason: undefined as unknown,
      addEventListener: (type: string, listener: () => void) => void emitter.on(type, listener),
      removeEventListener: (type: string, listener: () => void) => void emitter.off(type, listener),
    };
    const options = { signal: signal as unknown as AbortSignal };
    await world.acquire('a', options);
    expect(emitter.listenerCount('abort')).toBe(0);
    const waiter = watch(world.acquire('a', options));
    await world.clock.settle();
    expect(emitter.listenerCount('abort')).toBe(1);
    Object.assign(signal, { aborted: true, reason: 'enough' });
    emitter.emit('abort');
    await world.clock.settle();
    expect([waiter.error, emitter.listenerCount('abort')]).toEqual(['enough', 0]);
  });
});

it('a CancellationToken notifies its present listeners once, and keeps the first reason, even if that is undefined', () => {
  const notified: string[] = [];
  const cancellation = new CancellationToken();
  const [one, other, gone] = ['one', 'other', 'gone'].map((name) => ({ handleEvent: () => void notified.push(name) }));
  for (const listener of [one!, other!, gone!]) cancellation.addEventListener('abort', listener);
  cancellation.removeEventListener('abort', gone!);
  cancellation.cancel(undefined);
  cancellation.cancel('too late');
  expect(notified).toEqual(['one', 'other']);
  expect([cancellation.aborted, cancellation.reason]).toEqual([true, undefined]);
});

it('a CancellationToken does not copy its listeners when one comes or goes', () => {
  const cancellation = new CancellationToken();
  const listeners = Array.from({ length: 10_000 }, () => ({ handleEvent: () => undefined }));

  const before = getHeapStatistics().total_allocated_bytes;
  for (const listener of listeners) cancellation.addEventListener('abort', listener);
  for (const listener of listeners) cancellation.removeEventListener('abort', listener);
  const allocated = getHeapStatistics().total_allocated_bytes - before;

  expect(allocated / listeners.length).toBeLessThan(2_000);
});
