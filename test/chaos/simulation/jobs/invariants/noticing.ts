// By when the replicas must have noticed what the record lacks. This only uses the manual's times, and not their reads.
import { meets, type Life, type Span } from '../history.js';
import { AFTERMATH_MS, REACTION_MS, type Inquiry } from './inquiry.js';

/** A replica reads the record of each job at least this often, and sooner in its first minutes. */
const MAX_POLL_INTERVAL_MS = 300_000;

/** "A few seconds". With more than 50 jobs, each job adds half a second. */
export function reactionOf({ plan }: Inquiry): number {
  const jobs = 1 + plan.idleJobs;
  return REACTION_MS + (jobs > 50 ? 500 * jobs : 0);
}

/** Whether the replica had the job and its schedule all that time. `runOnce()` and `@Timeout()` have none. */
export function hasJob({ plan }: Inquiry, life: Life, span: Span): boolean {
  const knowsSchedule = plan.scheduler === 'cron' || plan.scheduler === 'interval';
  const isUp = life.from <= span.from && span.to < life.to;
  return knowsSchedule && isUp && !life.removals.some((removal) => meets(removal, span));
}

export function attends(inquiry: Inquiry, life: Life, span: Span): boolean {
  return hasJob(inquiry, life, span) && inquiry.works(life, span);
}

/** Since when the replica has the job, at this time. While the job is removed, that is in the future. */
export function addedAt({ from, removals }: Life, time: number): number {
  return removals.findLast((removal) => removal.from <= time)?.to ?? from;
}

/** When the record was last lost or deleted before this time. */
export function lastLossBefore({ history }: Inquiry, time: number): number {
  return Math.max(...[...history.dataLosses, ...history.deletions].filter((at) => at <= time));
}

/** Until when a replica with another period could write the record. A frozen Redis carries out its writes later. */
export function lastRivalBefore({ history }: Inquiry, period: number, time: number): number {
  const rivals = history.lives.filter((life) => life.period !== period && life.from <= time);
  const endedAt = Math.max(...rivals.map((life) => life.endedAt));
  return history.outages.find(({ from, to }) => from <= endedAt && endedAt <= to)?.to ?? endedAt;
}

/** By when one of these replicas has read the record after `since`, and has corrected it. `Infinity` if none had to. */
export function noticedAt(inquiry: Inquiry, lives: readonly Life[], since: number): number {
  const reads = lives.flatMap((life) =>
    timesToRead(inquiry, life, since).filter((span) => attends(inquiry, life, span)),
  );
  return Math.min(...reads.map(({ to }) => to));
}

/** From when on the record has to follow the schedule with this period, whatever has happened to it before `time`. */
export function followsScheduleAt(inquiry: Inquiry, period: number, time: number): number {
  const lives = inquiry.history.lives.filter((life) => life.period === period && !inquiry.hasWrongClock(life, time));
  return noticedAt(inquiry, lives, Math.max(lastLossBefore(inquiry, time), lastRivalBefore(inquiry, period, time)));
}

/** Whether the replicas had time to make the record expect this calendar tick, and nothing undid that before `time`. */
export function mustBeExpected(inquiry: Inquiry, due: number, time: number): boolean {
  const periods = new Set(inquiry.history.lives.map(({ period }) => period));
  return [...periods].some(
    (period) => due % period === 0 && followsScheduleAt(inquiry, period, time) < due - inquiry.spread,
  );
}

/** Whether the record was deleted, and a tick may have waited for the lock until shortly before the look. */
export function isDeletedWhileWaiting(inquiry: Inquiry, look: Span): boolean {
  const { history, catchUp } = inquiry;
  const deletedAt = lastLossBefore(inquiry, look.to);
  if (catchUp === 0 || !history.deletions.includes(deletedAt)) return false;

  const from = look.from - reactionOf(inquiry);
  return history.calls.some(({ at }) => {
    const wait = { from: Math.max(at, from), to: Math.min(at + catchUp, look.to) };
    return wait.from <= wait.to && !inquiry.isLockFree(wait);
  });
}

/** The replica reads the record in each of these times, unless it has trouble then. */
function timesToRead(inquiry: Inquiry, life: Life, since: number): Span[] {
  const reaction = reactionOf(inquiry);
  const additions = [life.from, ...life.removals.map(({ to }) => to)];
  const recoveries = [...life.troubles, ...inquiry.history.outages].map(({ to }) => to + AFTERMATH_MS + 1);

  const polls = [since, ...additions, ...recoveries]
    .filter((from) => from >= since && Number.isFinite(from))
    .map((from) => {
      const age = Math.max(0, from - addedAt(life, from));
      return { from, to: from + Math.min(age, MAX_POLL_INTERVAL_MS) + reaction };
    });
  const reconnects = life.reconnects.filter((at) => at >= since);
  return [...polls, ...reconnects.map((at) => ({ from: at + AFTERMATH_MS, to: at + reaction }))];
}
