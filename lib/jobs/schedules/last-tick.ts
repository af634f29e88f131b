/** A schedule that can find the next tick after a given time, but not the previous one. */
export interface ForwardTicks {
  /** No two ticks are closer than this many milliseconds. */
  readonly resolution: number;
  nextAfter(time: number): number;
}

/** Eight years: the longest gap between two ticks of any cron pattern. `cron` limits its own search to this too. */
export const LONGEST_GAP_MS = 8 * 366 * 24 * 3_600_000;

/** Returns the last tick between `from` and `to`, inclusive. */
export function findLastTick(ticks: ForwardTicks, from: number, to: number): number | undefined {
  // The schedule can only search forward. So search from just before `to`, and double that distance until a tick is
  // found. There may be later ticks, so `bisect()` then finds the last one.
  for (let span = ticks.resolution; ; span *= 2) {
    const start = Math.max(to - span, from - 1);
    const tick = ticks.nextAfter(start);

    if (tick <= to) return bisect(ticks, tick, to);
    if (start < from) return undefined;
  }
}

/** Finds the last tick at or before `to` by binary search. `known` is any tick at or before `to`. */
function bisect(ticks: ForwardTicks, known: number, to: number): number {
  let last = known;
  let limit = to;

  while (limit - last >= ticks.resolution) {
    const middle = Math.floor((last + limit) / 2);
    const tick = ticks.nextAfter(middle);
    if (tick <= to) last = tick;
    else limit = middle;
  }
  return last;
}
