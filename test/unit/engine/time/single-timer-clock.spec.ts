import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { MessageChannel } from 'node:worker_threads';
import fc from 'fast-check';
import { SingleTimerClock } from '../../../../lib/engine/time/single-timer-clock.js';
import { nativeClock } from '../../../../lib/engine/time/clock.js';
import { startProgram } from '../../../support/run-program.js';
import { SEED } from '../../../support/seed.js';

describe('AlarmClock', () => {
  let clock: SingleTimerClock;

  const alarmIn = (delay: number, ring: () => void) => clock.setTimer(delay, ring, 'process');

  beforeEach(() => {
    jest.useFakeTimers();
    clock = new SingleTimerClock();
  });
  afterEach(() => void jest.useRealTimers());

  it(`rings each alarm once and in order, unless it was cleared (SEED=${SEED})`, () => {
    const alarm = fc.record({
      delay: fc.integer({ min: 0, max: 1_000 }),
      isCleared: fc.boolean(),
      after: fc.integer({ min: 0, max: 200 }),
    });
    fc.assert(
      fc.property(fc.array(alarm, { maxLength: 200 }), (alarms) => {
        const rung: number[] = [];
        const expected: number[] = [];
        for (const { delay, isCleared, after } of alarms) {
          const at = clock.now() + delay;
          const timer = alarmIn(delay, () => rung.push(at));
          jest.advanceTimersByTime(after);
          if (isCleared) clock.clearTimer(timer);
          if (!isCleared || at <= clock.now()) expected.push(at);
        }
        jest.advanceTimersByTime(2_000);
        expect(rung).toEqual([...expected].sort((one, other) => one - other));
        expect(jest.getTimerCount()).toBe(0);
      }),
      { seed: SEED, numRuns: 100 },
    );
  });

  it(`lets alarms set and clear others when they ring (SEED=${SEED})`, () => {
    fc.assert(
      fc.property(fc.array(fc.integer({ min: 1, max: 100 }), { minLength: 1, maxLength: 50 }), (delays) => {
        let rung = 0;
        for (const delay of delays) {
          const doomed = alarmIn(delay * 2, () => (rung += 1_000));
          clock.setTimer(
            delay,
            () => {
              clock.clearTimer(doomed);
              alarmIn(delay, () => (rung += 1));
            },
            'background',
          );
        }
        jest.advanceTimersByTime(1_000);
        expect(rung).toBe(delays.length);
        expect(jest.getTimerCount()).toBe(0);
      }),
      { seed: SEED },
    );
  });

  it('needs one timer of Node for all alarms', () => {
    const alarms = Array.from({ length: 1_000 }, (_, index) => alarmIn(1_000 - index, () => undefined));
    expect(jest.getTimerCount()).toBe(1);
    alarms.forEach((alarm) => clock.clearTimer(alarm));
    jest.advanceTimersByTime(1_000);
    expect(jest.getTimerCount()).toBe(0);
  });

  it('rings at most two milliseconds late, and never early', () => {
    const begin = clock.now();
    const late: number[] = [];
    for (const delay of [0, 1, 10.5, 33.3, 500]) alarmIn(delay, () => late.push(clock.now() - begin - delay));
    jest.advanceTimersByTime(1_000);
    expect(late).toHaveLength(5);
    for (const ms of late) {
      expect(ms).toBeGreaterThanOrEqual(0);
      expect(ms).toBeLessThanOrEqual(2);
    }
  });

  it('C2: rings an alarm that was due while the machine was suspended within a second after that', () => {
    const ring = jest.fn();
    alarmIn(8_000, ring);
    jest.advanceTimersByTime(500);
    // While the machine is suspended, the monotonic clock stops, but the wall clock does not.
    jest.setSystemTime(Date.now() + 9_000);
    jest.advanceTimersByTime(1_000);
    expect(ring).toHaveBeenCalledTimes(1);
  });

  it('rings a steady alarm in time, however often the wall clock is set', () => {
    const begin = performance.now();
    const rung: number[] = [];
    clock.setTimer(3_000, () => rung.push(performance.now() - begin), 'process', 'steady');
    for (const step of [60_000, -60_000, 200, 200, 3_600_000]) {
      jest.advanceTimersByTime(400);
      jest.setSystemTime(Date.now() + step);
    }
    jest.advanceTimersByTime(2_000);
    expect(rung).toHaveLength(1);
    expect(rung[0]).toBeGreaterThanOrEqual(3_000);
    expect(rung[0]).toBeLessThanOrEqual(3_002);
    expect(jest.getTimerCount()).toBe(0);
  });

  it('never sets a timer with a delay below 0, of which Node warns', () => {
    const setTimer = jest.spyOn(globalThis, 'setTimeout');
    // Time passes while the callback runs, so no timer can fire.
    alarmIn(10, () => jest.advanceTimersByTime(50));
    alarmIn(20, () => undefined);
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
      alarmIn(0, () => {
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

  it('rings the other alarms if one of them throws', () => {
    const ring = jest.fn();
    alarmIn(10, () => {
      throw new Error('thrown in an alarm');
    });
    alarmIn(10, ring);
    alarmIn(20, ring);
    expect(() => jest.advanceTimersByTime(15)).toThrow('thrown in an alarm');
    jest.advanceTimersByTime(30);
    expect(ring).toHaveBeenCalledTimes(2);
  });
});

it('a cleared alarm does not keep its caller in memory until the next full garbage collection', async () => {
  const [hooks, program] = ['../../../support/register-ts.mjs', '../../../support/cleared-alarms.ts'].map(
    (path) => new URL(path, import.meta.url).pathname,
  ) as [string, string];
  // With little room for young objects, V8 soon moves those that survive to the old ones.
  const args = ['--max-semi-space-size=1', '--min-semi-space-size=1', '--import', hooks, program];
  const { printed } = startProgram('cleared-alarms.ts', args, {});
  expect(Number(await printed(/(?<=kept )\d+(?= bytes)/u))).toBeLessThan(50);
});

describe.each([
  ['AlarmClock', () => new SingleTimerClock()],
  ['plainClock', () => nativeClock],
])('%s', (_, open) => {
  /** Node only lists timers that keep the process alive. */
  const keepers = (): number => process.getActiveResourcesInfo().filter((name) => name === 'Timeout').length;

  it('accepts a longer delay than a timer of Node', () => {
    jest.useFakeTimers();
    const ring = jest.fn();
    open().setTimer(Infinity, ring, 'process');
    jest.advanceTimersByTime(10_000);
    jest.useRealTimers();
    expect(ring).not.toHaveBeenCalled();
  });

  it("keeps the process alive for 'process' alarms only", () => {
    const clock = open();
    const before = keepers();
    const background = clock.setTimer(60_000, () => undefined, 'background');
    expect(keepers()).toBe(before);
    const alarm = clock.setTimer(90_000, () => undefined, 'process');
    expect(keepers()).toBe(before + 1);
    const sooner = clock.setTimer(30_000, () => undefined, 'background');
    expect(keepers()).toBe(before + 1);
    clock.clearTimer(alarm);
    expect(keepers()).toBe(before);
    clock.clearTimer(background);
    clock.clearTimer(sooner);
    expect(keepers()).toBe(before);
  });
});
