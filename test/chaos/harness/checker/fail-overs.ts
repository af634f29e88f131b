import type { FailOver, History, Section } from './history.js';
import { lengthWithin } from './spans.js';

/** The locks that workers got from the new master of a failover, oldest first. */
export function locksAfter({ keys, writable = Infinity }: FailOver, sections: History['sections']): Section[] {
  return [...sections.values()]
    .filter(({ worker, begin }) => worker !== 'outside' && begin >= writable)
    .filter((section) => keys?.some((key) => section.keys.includes(key)) ?? true)
    .sort((a, b) => a.begin - b.begin);
}

/**
 * How long callers waited because of each failover. Leaves out the times in which a process or the machine was paused.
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
  return failOvers.flatMap((failOver) => {
    const { kind, from, writable } = failOver;
    if (writable === undefined) return [];
    const after = locksAfter(failOver, sections);
    const first = after[0]?.begin ?? NaN;
    const waits = [...lives]
      .filter(([, life]) => life.from < from && life.to > writable)
      .map(([worker, life]) => {
        const end = Math.min(after.find((section) => section.worker === worker)?.begin ?? Infinity, life.to);
        return end - writable - lengthWithin(writable, end, [...stalls, ...(pauses.get(worker) ?? [])]);
      });
    return {
      ...{ kind, ms: writable - from, every: Math.max(0, ...waits) },
      first: first - writable - lengthWithin(writable, first, stalls),
    };
  });
}
