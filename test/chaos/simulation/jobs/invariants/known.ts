// A job that a replica has becomes known to the operator again, with its next tick.
import type { Life, Look } from '../history.js';
import { hasTimer } from '../plan.js';
import { REACTION_MS, type Inquiry } from './inquiry.js';
import { isDeletedWhileWaiting, lastLossBefore, noticedAt, followsScheduleAt } from './noticing.js';

export function checkKnown(inquiry: Inquiry, look: Look): void {
  if (look.nextTick !== undefined) return;

  const knownAt = noticedAt(inquiry, inquiry.history.lives, lastLossBefore(inquiry, look.to));
  if (knownAt > look.from) return;

  const kind = look.isKnown ? 'a job that a replica has shows no next tick' : 'a job that a replica has is unknown';
  inquiry.report('operator', kind, `at ${look.from.toFixed(0)}, expected from ${knownAt.toFixed(0)}`, {
    deletedWhileWaiting: isDeletedWhileWaiting(inquiry, look),
  });
}

/** A replica writes its own next tick if the record has a later next fire time. */
export function checkNextTick(inquiry: Inquiry, look: Look): void {
  const { history, commandsMs } = inquiry;
  const lives = history.lives.filter(({ from }) => from <= look.to);
  const present = lives.find(({ to }) => to > look.to);
  if (present === undefined || look.nextTick === undefined) return;

  const latest = latestNextTick(inquiry, lives, present.period, look);
  if (look.nextTick <= latest + commandsMs || followsScheduleAt(inquiry, present.period, look.to) > look.from) return;

  const what = `at ${look.from.toFixed(0)}, ${look.nextTick} instead of ${latest.toFixed(0)}`;
  inquiry.report('operator', 'the next tick is later than that of the replicas', what);
}

function latestNextTick(inquiry: Inquiry, lives: readonly Life[], period: number, look: Look): number {
  const { plan, history, spread } = inquiry;
  if (!hasTimer(plan)) return (Math.floor((look.to + spread) / period) + 1) * period;

  // An interval counts from its last call. After a loss, only the timers of the replicas know when that was.
  const lostAt = lastLossBefore(inquiry, look.to);
  const isCalledSince = [...history.calls, ...history.starts].some(
    ({ at }) => lostAt - period / 10 - REACTION_MS <= at && at <= look.to,
  );
  const timers = lives.filter(({ endedAt }) => endedAt >= lostAt);
  const isOnTime = ({ troubles }: Life): boolean => !troubles.some(({ isPause }) => isPause);
  // "A delayed write can then bring an older record back." So does a snapshot.
  const isFromSnapshot = history.lostSinceSnapshot.some(({ to }) => to === lostAt);
  const mayBeOlder = isFromSnapshot || history.writes.some(({ at }) => Math.abs(at - lostAt) <= inquiry.commandsMs);
  if (isCalledSince || mayBeOlder || !timers.every(isOnTime)) return look.to + period + 2 * spread + REACTION_MS;

  return Math.max(...timers.map(({ from }) => look.to + period - ((look.to - from) % period))) + REACTION_MS;
}
