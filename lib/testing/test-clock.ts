import { nativeClock, type Clock } from '../util/time/clock.js';

/**
 * The clock of the locks in an app's tests. Each time limit is a single timer, because `runOnlyPendingTimers()` and the
 * `tick()` of `node:test` do not run the timers that other timers set. A store in memory takes no time, so there is no
 * need to notice event-loop stalls.
 */
export const testClock: Clock = { ...nativeClock, samplesPerLimit: 1 };
