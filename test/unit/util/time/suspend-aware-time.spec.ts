import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { SuspendAwareTime } from '../../../../lib/util/time/suspend-aware-time.js';

describe('SuspendAwareTime', () => {
  let time: SuspendAwareTime;
  let begin: number;

  beforeEach(() => {
    jest.useFakeTimers();
    time = new SuspendAwareTime();
    begin = time.now();
  });
  afterEach(() => void jest.useRealTimers());

  const passed = (): number => time.now() - begin;
  /** Moves only the wall clock, as if the machine was suspended or the clock was set. */
  const setWallClock = (by: number): void => jest.setSystemTime(Date.now() + by);

  it('passes as the monotonic clock does', () => {
    jest.advanceTimersByTime(1_234);
    expect(passed()).toBe(1_234);
  });

  it('includes the time for which the machine was suspended', () => {
    jest.advanceTimersByTime(100);
    setWallClock(8_400);
    expect(passed()).toBe(8_500);
    jest.advanceTimersByTime(100);
    setWallClock(60_000);
    expect(passed()).toBe(68_600);
    expect(passed()).toBe(68_600);
  });

  it.each(['its first', 'a later'])(
    'does not mistake a stall during %s reading of both clocks for a jump',
    (reading) => {
      jest.advanceTimersByTime(100);
      jest.spyOn(Date, 'now').mockImplementationOnce(() => {
        jest.advanceTimersByTime(60);
        const wallClock = new Date().getTime();
        jest.advanceTimersByTime(60);
        return wallClock;
      });
      if (reading === 'its first') time = new SuspendAwareTime();
      for (let times = 0; times < 3; times += 1) {
        time.now();
        jest.advanceTimersByTime(5);
      }
      expect(time.jumpedMs).toBe(0);
    },
  );

  it('reports in jumpedMs how much of its time may come from a wall clock that was set forward', () => {
    jest.advanceTimersByTime(100);
    for (const step of [60_000, -90_000, 70, 30]) {
      setWallClock(step);
      jest.advanceTimersByTime(5);
      time.now();
    }
    expect(time.now() - begin - time.jumpedMs).toBe(120);
    expect(time.jumpedMs).toBe(60_070);
  });

  it('never goes back, even if the wall clock does', () => {
    setWallClock(-3_600_000);
    jest.advanceTimersByTime(5);
    expect(passed()).toBe(5);
    jest.advanceTimersByTime(10);
    expect(passed()).toBe(15);
  });

  it('ignores a wall clock that is corrected in small steps', () => {
    for (let step = 0; step < 1_000; step += 1) {
      jest.advanceTimersByTime(10);
      setWallClock(1);
      time.now();
    }
    expect(passed()).toBe(10_000);
  });
});
