import { getHeapSpaceStatistics } from 'node:v8';
import type { Clock, Timer } from '../../lib/util/time/clock.js';
import { SingleTimerClock } from '../../lib/util/time/single-timer-clock.js';

/** How many callers wait at the same time, and how many callers one pass creates in total. */
const WAITING = 500;
const CALLERS = 200_000;

/** Simulates a caller that waits for a lock: it sets a timeout, and clears it on leaving. */
class Caller {
  readonly data = new Map<string, string>();
  readonly timer: Timer;

  constructor(private readonly clock: Clock) {
    this.timer = clock.setTimer(60_000, () => this.data.clear(), 'background');
  }

  leave(): void {
    this.clock.clearTimer(this.timer);
  }
}

const clock = new SingleTimerClock();
const waiting = Array.from({ length: WAITING }, () => new Caller(clock));

/** Creates and removes many callers. Returns the bytes per caller that were promoted to V8's old space. */
function pass(): number {
  let kept = 0;
  let last = oldBytes();
  for (let count = 0; count < CALLERS; count += 1) {
    const index = count % WAITING;
    waiting[index]?.leave();
    waiting[index] = new Caller(clock);
    if (index > 0) continue;
    const now = oldBytes();
    // Only count growth, because a full garbage collection shrinks the old space.
    kept += Math.max(0, now - last);
    last = now;
  }
  return Math.round(kept / CALLERS);
}

function oldBytes(): number {
  return getHeapSpaceStatistics().find(({ space_name: name }) => name === 'old_space')?.space_used_size ?? 0;
}

// The first pass is a warm-up, in which V8 decides where to allocate new objects.
pass();
console.log(`kept ${pass()} bytes`);
