import type { History, Section, ServerChange, Want } from './history.js';

/** After a restart or a failover, new locks wait this long while holders reclaim theirs, as the manual promises. */
export const GRACE_MS = 2_000;
/** The longest pause between two attempts of a process to reconnect. */
export const REDIAL_MS = 1_250;

/** Whether a change or a loss affects any of these keys. */
export const concerns = ({ keys: all }: Pick<ServerChange, 'keys'>, keys: Section['keys']): boolean =>
  all?.some((key) => keys.includes(key)) ?? true;

/**
 * The outages after which a caller's process may keep a grace period. A process that starts around an outage cannot tell
 * whether its server has changed, so it may keep one for any key.
 */
export function gracesOf(
  { worker, keys }: Pick<Want, 'worker' | 'keys'>,
  { changes, outages, lives }: Pick<History, 'changes' | 'outages' | 'lives'>,
): Pick<ServerChange, 'from' | 'reachableAt'>[] {
  const startedAt = lives.get(worker)?.from ?? -Infinity;
  const atStart = outages
    .filter(({ from, to }) => startedAt >= from && startedAt <= to + REDIAL_MS + GRACE_MS)
    .map(({ from, to }) => ({ from, reachableAt: to }));
  return [...changes.filter((change) => concerns(change, keys)), ...atStart];
}
