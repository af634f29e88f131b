import { describe, expect, it, jest } from '@jest/globals';
import { IntervalTicks, TimeoutTicks } from '../../../../../lib/nest/on-one-replica/ticks/timer-ticks.js';
import { cleanUp } from '../../../../support/clean-up.js';

describe('the ticks of timers', () => {
  it.each([
    { now: 999, last: undefined },
    { now: 1_000, last: 1_000 },
    { now: 1_299, last: 1_000 },
    { now: 1_950, last: 1_900 },
  ])('the last tick of @Interval(300) from 1000 to $now is $last', ({ now, last }) => {
    expect(new IntervalTicks([], 300).lastBetween(1_000, now)).toBe(last);
  });

  it('the calls within a second of the timer are the tick of @Timeout()', () => {
    jest.useFakeTimers();
    cleanUp(() => void jest.useRealTimers());
    const ticks = new TimeoutTicks([], 10_000);
    ticks.tryAttach();

    jest.advanceTimersByTime(5_000);
    expect(ticks.takeTick('holds nothing')).toBeUndefined();

    jest.advanceTimersByTime(5_000);
    expect(ticks.takeTick('holds nothing')).toMatchObject({ due: Date.now() });
    expect(ticks.takeTick('holds nothing')).toMatchObject({ due: Date.now() });
    expect(ticks.takeTick('holds the lock')).toBeUndefined();

    jest.advanceTimersByTime(1_001);
    expect(ticks.takeTick('holds nothing')).toBeUndefined();
  });
});
