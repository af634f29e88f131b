// Checks that operators can see every job that a replica has, with its next tick, even after its record was lost.
import type { Life, Status } from '../history.js';
import { hasTimer } from '../plan.js';
import { REACTION_MS, type Inquiry } from './inquiry.js';
import { isDeletedWhileWaiting, isLostWhileWaiting, lastLossBefore, noticedAt, followsScheduleAt } from './noticing.js';

export function checkKnown(inquiry: Inquiry, status: Status): void {
  if (status.nextTick !== undefined) return;

  const knownAt = noticedAt(inquiry, inquiry.history.lives, lastLossBefore(inquiry, status.to));
  if (knownAt > status.from) return;

  const kind = status.isKnown ? 'a job that a replica has shows no next tick' : 'a job that a replica has is unknown';
  inquiry.report('operator', kind, `at ${status.from.toFixed(0)}, expected from ${knownAt.toFixed(0)}`, {
    deletedWhileWaiting: isDeletedWhileWaiting(inquiry, status),
    lostWhileWaiting: status.isKnown && isLostWhileWaiting(inquiry, status),
  });
}

/** Checks that the next tick shown is not later than the replicas' own, once they have had time to correct it. */
export function checkNextTick(inquiry: Inquiry, status: Status): void {
  const { history, commandsMs } = inquiry;
  const lives = history.lives.filter(({ from }) => from <= status.to);
  const present = lives.find(({ to }) => to > status.to);
  if (present === undefined || status.nextTick === undefined) return;

  const latest = latestNextTick(inquiry, lives, present.period, status);
  if (status.nextTick <= latest + commandsMs || followsScheduleAt(inquiry, present.period, status.to) > status.from)
    return;

  const what = `at ${status.from.toFixed(0)}, ${status.nextTick} instead of ${latest.toFixed(0)}`;
  inquiry.report('operator', 'the next tick is later than that of the replicas', what);
}

function latestNextTick(inquiry: Inquiry, lives: readonly Life[], period: number, status: Status): number {
  const { plan, history, maxSkew } = inquiry;
  if (!hasTimer(plan)) return (Math.floor((status.to + maxSkew) / period) + 1) * period;

  // An interval is next due a period after its last call. After a data loss, only the replicas' timers know that time.
  const lostAt = lastLossBefore(inquiry, status.to);
  const isCalledSince = [...history.calls, ...history.starts].some(
    ({ at }) => lostAt - period / 10 - REACTION_MS <= at && at <= status.to,
  );
  const timers = lives.filter(({ endedAt }) => endedAt >= lostAt);
  const isOnTime = ({ troubles }: Life): boolean => !troubles.some(({ isPause }) => isPause);
  // After a data loss, a snapshot or a delayed write can bring an older record back.
  const isFromSnapshot = history.lostSinceSnapshot.some(({ to }) => to === lostAt);
  const mayBeOlder = isFromSnapshot || history.writes.some(({ at }) => Math.abs(at - lostAt) <= inquiry.commandsMs);
  if (isCalledSince || mayBeOlder || !timers.every(isOnTime)) return status.to + period + 2 * maxSkew + REACTION_MS;

  return Math.max(...timers.map(({ from }) => status.to + period - ((status.to - from) % period))) + REACTION_MS;
}
