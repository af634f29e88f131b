import { describe, expect, it } from '@jest/globals';
import { Backoff } from '../../../../../lib/locks/engine/queue/backoff.js';
import { QUEUE_MS } from '../../../../../lib/locks/stores/scripts/lock-format.js';

const RANDOMS = [0, 0.5, 0.999];
const LONG = 30_000;

describe.each(RANDOMS)('Backoff (random %d)', (random) => {
  const backoff = () => new Backoff(() => random);

  it('a polling process sleeps for 20 ms, then twice as long each time, up to one to two seconds', () => {
    const delays = backoff();
    const first = delays.poll();
    expect(first).toBeGreaterThanOrEqual(15);
    expect(first).toBeLessThanOrEqual(25);
    const others = Array.from({ length: 20 }, () => delays.poll());
    for (const [index, ms] of others.slice(0, 5).entries()) expect(ms / first).toBeCloseTo(2 ** (index + 1), 0);
    expect(others.at(-1)).toBeGreaterThan(1_000);
    expect(others.at(-1)).toBeLessThan(1_800);
  });

  it('a polling process tries earlier if the lease of the holder ends before its sleep', () => {
    const [first = 0, second = 0, third = 0] = [5, LONG, -1].map((remaining) => backoff().pollFor(remaining));
    expect(first).toBeGreaterThan(5);
    expect(first).toBeLessThanOrEqual(16);
    expect([second, third]).toEqual([backoff().poll(), backoff().poll()]);
  });

  it('a process that expects to be woken sleeps for one to two seconds, however long the lease of the holder', () => {
    const delays = backoff();
    for (let times = 0; times < 20; times += 1) {
      const ms = delays.untilWakeUp(LONG);
      expect(ms).toBeGreaterThan(1_000);
      expect(ms).toBeLessThan(1_800);
    }
    expect(delays.untilWakeUp(Infinity)).toBeLessThan(1_800);
  });

  it('a process whose callers can wait long sleeps for several seconds, but retries before its queue entry expires', () => {
    const ms = backoff().untilWakeUp(LONG, true, true);
    expect(ms).toBeGreaterThan(4_000);
    expect(ms).toBeLessThan(0.8 * QUEUE_MS);
    expect(backoff().untilWakeUp(300, true, true)).toBeLessThanOrEqual(302);
  });

  it('a process that expects to be woken tries earlier if the lease of the holder ends', () => {
    const ms = backoff().untilWakeUp(300);
    expect(ms).toBeGreaterThan(300);
    expect(ms).toBeLessThanOrEqual(302);
  });

  it('a process tries at most five times a second if the holder keeps renewing a short lease', () => {
    const delays = backoff();
    const all = Array.from({ length: 20 }, () => delays.untilWakeUp(70));
    expect(all[0]).toBeLessThan(90);
    expect(Math.min(...all.slice(5))).toBeGreaterThanOrEqual(200);
  });

  it('a process still tries when a lease ends, even after many short leases', () => {
    const delays = backoff();
    for (let times = 0; times < 20; times += 1) delays.untilWakeUp(300);
    expect(delays.untilWakeUp(300)).toBeLessThanOrEqual(302);
  });
});
