import { excusesOf } from './excuses.js';
import type { Finding, History, Section } from './history.js';
import { subtract } from './spans.js';

/** Callers that continued a lock although another caller had used the ticket, or had held the key in between. */
export function findWronglyContinued(key: string, sections: readonly Section[], history: History): Finding[] {
  const found: Finding[] = [];
  const users = new Map<string, Section>();
  for (const section of sections.filter(({ isContinued }) => isContinued)) {
    const ticket = section.plan?.ticket ?? '';
    const before = history.sections.get(history.handOffs.get(ticket)?.section ?? '');
    if (before === undefined || isRolledBack(before, section, history)) continue;
    const first = users.get(ticket);
    if (first !== undefined) found.push({ key, first, second: section, what: 'two callers continued one lock' });
    users.set(ticket, section);
    const between = sections.find((other) => isBetween(other, before, section, key, history));
    if (between !== undefined)
      found.push({ key, first: between, second: section, what: 'continued after another caller had the key' });
  }
  return found;
}

/** Whether `other` held the key between `before` and `after`: by fencing token, or by time if `other` has none. */
function isBetween(other: Section, before: Section, after: Section, key: string, history: History): boolean {
  if (other.token !== undefined) return (before.token ?? 0) < other.token && other.token < (after.token ?? 0);
  const kept = subtract(other.begin, other.heldUntil, excusesOf(other, key, history));
  return kept.some(([from, to]) => from < after.begin && to > before.heldUntil);
}

/**
 * Whether a failover or a restart from a snapshot happened between the hand-off and the ticket's use. Then a wrongly
 * continued lock is tolerated: the new server may not know that the ticket was used, and an old master may not know of
 * later holders.
 */
const isRolledBack = (before: Section, after: Section, { losses }: History): boolean =>
  losses
    .filter(({ isFailOver, change }) => isFailOver === true || Number.isFinite(change?.lacksWritesSince))
    .some(({ from, to }) => from < after.begin && to > before.heldUntil);
