import type { Time } from './history.js';

/** The parts of `[from, to]` that no excuse covers. */
export function subtract(from: number, to: number, excuses: readonly Time[]): Time[] {
  let pieces: Time[] = [[from, to]];
  for (const [begin, end] of excuses) {
    pieces = pieces.flatMap(([left, right]): Time[] => [
      [left, Math.min(right, begin)],
      [Math.max(left, end), right],
    ]);
    pieces = pieces.filter(([left, right]) => left < right);
  }
  return pieces;
}

/** How many ms of `[from, to]` lie within at least one of the spans in `times`. */
export function lengthWithin(from: number, to: number, times: readonly Time[]): number {
  const inside = times.filter(([begin, end]) => begin < to && end > from).sort(([one], [other]) => one - other);
  let length = 0;
  let done = from;
  for (const [begin, end] of inside) {
    const last = Math.min(end, to);
    length += Math.max(0, last - Math.max(begin, done));
    done = Math.max(done, last);
  }
  return length;
}
