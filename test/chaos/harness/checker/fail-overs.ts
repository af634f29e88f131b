import { lengthWithin } from './free-time.js';
import type { History } from './history.js';

/**
 * How long callers waited because of each failover. Leaves out the times in which a process or the machine stood still.
 *
 * - `ms`: until a plain client could write
 * - `first`: from then until the first caller got a lock
 * - `every`: from then until every process that ran before the failover had got one
 */
export function measureFailOvers({
  failOvers,
  sections,
  lives,
  pauses,
  stalls,
}: Pick<History, 'failOvers' | 'sections' | 'lives' | 'pauses' | 'stalls'>) {
  const all = [...sections.values()].filter(({ worker }) => worker !== 'outside').sort((a, b) => a.begin - b.begin);
  return failOvers.flatMap(({ kind, keys, from, writable }) => {
    if (writable === undefined) return [];
    const after = all.filter(
      (section) => section.begin >= writable && (keys?.some((key) => section.keys.includes(key)) ?? true),
    );
    const first = after[0]?.begin ?? NaN;
    const waits = [...lives]
      .filter(([, life]) => life.from < from && life.to > writable)
      .map(([worker, life]) => {
        const end = after.find((section) => section.worker === worker)?.begin ?? life.to;
        return end - writable - lengthWithin(writable, end, [...stalls, ...(pauses.get(worker) ?? [])]);
      });
    return {
      ...{ kind, ms: writable - from, every: Math.max(0, ...waits) },
      first: first - writable - lengthWithin(writable, first, stalls),
    };
  });
}
