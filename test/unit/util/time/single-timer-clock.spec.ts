import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { MessageChannel } from 'node:worker_threads';
import * as fc from 'fast-check';
import { nativeClock, type Clock } from '../../../../lib/util/time/clock.js';
import { SingleTimerClock } from '../../../../lib/util/time/single-timer-clock.js';
import { startProgram } from '../../../support/run-program.js';
import { SEED } from '../../../support/seed.js';
import { WITH_TYPESCRIPT } from '../../../support/with-typescript.js';

describe('SingleTimerClock', () => {
  let clock: SingleTimerClock;

  const timerIn = (delay: number, callback: () => void) => clock.setTimer(delay, callback, 'process');

  beforeEach(() => {
    jest.useFakeTimers();
    clock = new SingleTimerClock();
  });
  afterEach(() => void jest.useRealTimers());

  it(`fires each timer once and in order, unless it was cleared (SEED=${SEED})`, async () => {
    const timer = fc.record({
      delay: fc.integer({ min: 0, max: 1_000 }),
      isCleared: fc.boolean(),
      after: fc.integer({ min: 0, max: 200 }),
    });
    await fc.assert(
      fc.property(fc.array(timer, { maxLength: 200 }), (timers) => {
        const fired: number[] = [];
        const expected: number[] = [];
        for (const { delay, isCleared, after } of timers) {
          const at = clock.now() + delay;
          const timer = timerIn(delay, () => fired.push(at));
          jest.advanceTimersByTime(after);
          if (isCleared) clock.clearTimer(timer);
          if (!isCleared || at <= clock.now()) expected.push(at);
        }
        jest.advanceTimersByTime(2_000);
        expect(fired).toEqual([...expected].sort((one, other) => one - other));
        expect(jest.getTimerCount()).toBe(0);
      }),
      { seed: SEED, numRuns: 100 },
    );
  });

  it(`lets timers set and clear others when they fire (SEED=${SEED})`, async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 1, max: 100 }), { minLength: 1, maxLength: 50 }), (delays) => {
        let fired = 0;
        for (const delay of delays) {
          const doomed = timerIn(delay * 2, () => (fired += 1_000));
          clock.setTimer(
            delay,
            () => {
              clock.clearTimer(doomed);
              timerIn(delay, () => (fired += 1));
            },
            'background',
          );
        }
        jest.advanceTimersByTime(1_000);
        expect(fired).toBe(delays.length);
        expect(jest.getTimerCount()).toBe(0);
      }),
      { seed: SEED },
    );
  });

  it('uses one Node timer for all its timers', () => {
    const timers = Array.from({ length: 1_000 }, (_, index) => timerIn(1_000 - index, () => undefined));
    expect(jest.getTimerCount()).toBe(1);
    timers.forEach((timer) => clock.clearTimer(timer));
    jest.advanceTimersByTime(1_000);
    expect(jest.getTimerCount()).toBe(0);
  });

  it('fires at most two milliseconds late, and never early', () => {
    const begin = clock.now();
    const late: number[] = [];
    for (const delay of [0, 1, 10.5, 33.3, 500]) timerIn(delay, () => late.push(clock.now() - begin - delay));
    jest.advanceTimersByTime(1_000);
    expect(late).toHaveLength(5);
    for (const ms of late) {
      expect(ms).toBeGreaterThanOrEqual(0);
      expect(ms).toBeLessThanOrEqual(2);
    }
  });

  it('fires a timer that became due while the machine was suspended within a second of resuming', () => {
    const callback = jest.fn();
    timerIn(8_000, callback);
    jest.advanceTimersByTime(500);
    // While the machine is suspended, the monotonic clock stops, but the wall clock does not.
    jest.setSystemTime(Date.now() + 9_000);
    jest.advanceTimersByTime(1_000);
    expect(callback).toHaveBeenCalledTimes(1);
  });

  it('fires a steady timer in time, however often the wall clock is set', () => {
    const begin = performance.now();
    const fired: number[] = [];
    clock.setTimer(3_000, () => fired.push(performance.now() - begin), 'process', 'steady');
    for (const step of [60_000, -60_000, 200, 200, 3_600_000]) {
      jest.advanceTimersByTime(400);
      jest.setSystemTime(Date.now() + step);
    }
    jest.advanceTimersByTime(2_000);
    expect(fired).toHaveLength(1);
    expect(fired[0]).toBeGreaterThanOrEqual(3_000);
    expect(fired[0]).toBeLessThanOrEqual(3_002);
    expect(jest.getTimerCount()).toBe(0);
  });

  it('never sets a timer with a delay below 0, of which Node warns', () => {
    const setTimer = jest.spyOn(globalThis, 'setTimeout');
    // The first callback takes 50 ms, so the second timer is already overdue when the clock schedules it.
    timerIn(10, () => jest.advanceTimersByTime(50));
    timerIn(20, () => undefined);
    jest.advanceTimersByTime(100);
    const delays = setTimer.mock.calls.map(([, delay]) => delay);
    expect(delays.length).toBeGreaterThan(1);
    expect(Math.min(...delays.map(Number))).toBeGreaterThanOrEqual(0);
  });

  it('afterReads() runs its callback after all data that has arrived was read', async () => {
    jest.useRealTimers();
    const { port1, port2 } = new MessageChannel();
    const order: string[] = [];
    port2.on('message', () => order.push('read'));
    port1.postMessage('come');
    await new Promise<void>((resolve) =>
      timerIn(0, () => {
        const end = performance.now() + 20;
        while (performance.now() < end);
        clock.afterReads(() => {
          order.push('after reads');
          resolve();
        });
      }),
    );
    port1.close();
    expect(order).toEqual(['read', 'after reads']);
  });

  it('fires the other timers if one of them throws', () => {
    const callback = jest.fn();
    timerIn(10, () => {
      throw new Error('thrown in a timer');
    });
    timerIn(10, callback);
    timerIn(20, callback);
    expect(() => jest.advanceTimersByTime(15)).toThrow('thrown in a timer');
    jest.advanceTimersByTime(30);
    expect(callback).toHaveBeenCalledTimes(2);
  });
});

it('a cleared timer does not keep its caller in memory until the next full garbage collection', async () => {
  const program = new URL('../../../support/cleared-timers.ts', import.meta.url).pathname;
  // With a small young generation, V8 soon promotes surviving objects to the old generation.
  const args = ['--max-semi-space-size=1', '--min-semi-space-size=1', ...WITH_TYPESCRIPT, program];
  const { printed } = startProgram('cleared-timers.ts', args, {});
  expect(Number(await printed(/(?<=kept )\d+(?= bytes)/u))).toBeLessThan(50);
});

describe.each<[string, () => Clock]>([
  ['SingleTimerClock', () => new SingleTimerClock()],
  ['plainClock', () => nativeClock],
])('%s', (_, open) => {
  /** Node only lists timers that keep the process alive. */
  const keepers = (): number => process.getActiveResourcesInfo().filter((name) => name === 'Timeout').length;

  it('accepts a delay beyond the limit of Node timers', () => {
    jest.useFakeTimers();
    const callback = jest.fn();
    open().setTimer(Infinity, callback, 'process');
    jest.advanceTimersByTime(10_000);
    jest.useRealTimers();
    expect(callback).not.toHaveBeenCalled();
  });

  it("keeps the process alive for 'process' timers only", () => {
    const clock = open();
    const before = keepers();
    const background = clock.setTimer(60_000, () => undefined, 'background');
    expect(keepers()).toBe(before);
    const timer = clock.setTimer(90_000, () => undefined, 'process');
    expect(keepers()).toBe(before + 1);
    const sooner = clock.setTimer(30_000, () => undefined, 'background');
    expect(keepers()).toBe(before + 1);
    clock.clearTimer(timer);
    expect(keepers()).toBe(before);
    clock.clearTimer(background);
    clock.clearTimer(sooner);
    expect(keepers()).toBe(before);
  });
});
