import { createHash } from 'node:crypto';

/** The lengths grow tenfold, so that worse-than-linear code fails on a short text instead of running for minutes. */
const LENGTHS = [10_000, 100_000, 1_000_000];

/** The code under test may take this many times as long as hashing the same text. */
const FACTOR = 40;
/** Extra time for JIT compilation and garbage collection. */
const SLACK_MS = 400;

/**
 * Runs each function in `works` on ever longer repetitions of `unit`. Throws if its time grows faster than linearly.
 * It measures real time, so only a `.timed.spec.ts` may use it.
 */
export function expectLinear(unit: string, works: Readonly<Record<string, (text: string) => void>>): void {
  for (const length of LENGTHS) {
    const text = unit.repeat(Math.ceil(length / unit.length));
    const pass = time(() => createHash('sha256').update(text).digest('hex'));
    for (const [name, work] of Object.entries(works)) {
      const took = time(() => work(text));
      if (took > FACTOR * pass + SLACK_MS)
        throw new Error(`${name}: ${length} characters took ${Math.round(took)} ms, one pass ${Math.round(pass)} ms.`);
    }
  }
}

/** Returns the CPU time of `work` in ms. Other load on the machine changes it less than the elapsed time. */
function time(work: () => void): number {
  const begin = process.cpuUsage();
  work();
  const { user, system } = process.cpuUsage(begin);
  return (user + system) / 1_000;
}
