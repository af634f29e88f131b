import { MAX_TIMER_MS } from '../../api/constants.js';
import { clearNativeTimer, setNativeTimer, type NativeTimer } from './native-timer.js';

/** Returned by `setTimer()`. Clearing a timer that has fired, or `undefined`, does nothing. */
export type Timer = unknown;

/** The engine's only source of time, which tests and the simulation replace. All figures are in milliseconds. */
export interface Clock {
  /** Monotonic, and includes the time for which the machine was suspended. Only differences have a meaning. */
  now(): number;
  /** How much of `now()` comes from clock jumps: the machine was suspended, or its wall clock was set forward. */
  readonly jumpedMs: number;
  /** The wall-clock time, in ms since 1970. It may jump forward or back. */
  epoch(): number;
  /**
   * `'process'` keeps the process alive until the timer fires, `'background'` does not. A `'steady'` timer does not
   * fire sooner when `now()` jumps.
   */
  setTimer(delay: number, callback: () => void, keepAlive: 'process' | 'background', pace?: 'steady'): Timer;
  /** Like `setTimer()`, but fires when `now()` reaches `at`. */
  setTimerAt(at: number, callback: () => void, keepAlive: 'process' | 'background', pace?: 'steady'): Timer;
  clearTimer(timer: Timer): void;
  /** Calls back after the event loop has read the data that has arrived by now. */
  afterReads(callback: () => void): void;
  /** Makes the clock cancel its underlying Node timer whenever no timer is pending. New timers still work. */
  close?(): void;
  /** How many times a `Stopwatch` samples this clock within its limit. Default: enough to notice event-loop stalls. */
  readonly samplesPerLimit?: number;
}

/**
 * Returns `now()` without clock jumps. Leases use `now()`, because they may expire in Redis while the machine is
 * suspended. `wait`, `minHold` and `maxHold` use this time, so setting the clock forward does not cut them short.
 */
export function steadyNow(clock: Clock): number {
  // Call `now()` first, because it may detect a jump and update `jumpedMs`.
  const now = clock.now();
  return now - clock.jumpedMs;
}

/** A clock that calls `setTimeout()` for each timer. It reads the globals at each call, so fake timers take effect. */
export const nativeClock: Clock = {
  now: () => performance.now(),
  jumpedMs: 0,
  epoch: () => Date.now(),
  setTimer(delay, callback, keepAlive) {
    const timer = setNativeTimer(callback, Math.min(delay, MAX_TIMER_MS));
    if (keepAlive === 'background') timer.unref();
    return timer;
  },
  setTimerAt(at, callback, keepAlive) {
    return this.setTimer(Math.max(0, at - this.now()), callback, keepAlive);
  },
  clearTimer(timer) {
    clearNativeTimer(timer as NativeTimer | undefined);
  },
  afterReads(callback) {
    setImmediate(callback);
  },
};
