/** Ticks that can only be looked up forward. */
export interface ForwardTicks {
  /** No two ticks are closer than this many milliseconds. */
  readonly resolution: number;
  nextAfter(time: number): number;
}

/** No pattern has a longer gap between two ticks. `cron` gives up its own search after this time. */
export const LONGEST_GAP_MS = 8 * 366 * 24 * 3_600_000;

/** The last tick from `from` to `to`, both included. Looks back further and further for any tick, and then bisects. */
export function findLastTick(ticks: ForwardTicks, from: number, to: number): number | undefined {
  for (let span = ticks.resolution; ; span *= 2) {
    const start = Math.max(to - span, from - 1);
    const tick = ticks.nextAfter(start);

    if (tick <= to) return bisect(ticks, tick, to);
    if (start < from) return undefined;
  }
}

/** The last tick up to `to`, given one tick that is not later. */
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
