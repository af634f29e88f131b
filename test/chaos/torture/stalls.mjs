import { now } from '../harness/clock.mjs';

const TICK_MS = 25;
/** If a tick is later than this, the machine had no CPU time for this process, and probably none for others. */
const LATE_MS = 15;

/** Reports the times in which this machine stalled. Returns a function that stops the watch. */
export function watchStalls(onStall) {
  let last = now();
  const timer = setInterval(() => {
    const at = now();
    if (at - last > TICK_MS + LATE_MS) onStall(last + TICK_MS, at);
    last = at;
  }, TICK_MS).unref();
  return () => clearInterval(timer);
}
