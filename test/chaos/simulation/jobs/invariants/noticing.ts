// Computes by when replicas must have repaired the record. Uses the manual's times, not the replicas' actual reads.
import { overlaps, type Life, type Span } from '../history.js';
import { AFTERMATH_MS, REACTION_MS, type Inquiry } from './inquiry.js';

/** A replica reads the record of each job at least this often, and sooner in its first minutes. */
const MAX_POLL_INTERVAL_MS = 300_000;

/** The time a replica gets to repair a record. With over 50 jobs, the manual allows 0.5 s more for each job. */
export function reactionOf({ plan }: Inquiry): number {
  const jobs = 1 + plan.idleJobs;
  return REACTION_MS + (jobs > 50 ? 500 * jobs : 0);
}

/**
 * True if the replica was up and knew the job's schedule throughout the span. `runOnce()` and `@Timeout()` jobs have no
 * schedule.
 */
export function hasJob({ plan }: Inquiry, life: Life, span: Span): boolean {
  const knowsSchedule = plan.scheduler === 'cron' || plan.scheduler === 'interval';
  const isUp = life.from <= span.from && span.to < life.to;
  return knowsSchedule && isUp && !life.removals.some((removal) => overlaps(removal, span));
}

export function isWatching(inquiry: Inquiry, life: Life, span: Span): boolean {
  return hasJob(inquiry, life, span) && inquiry.works(life, span);
}

/** When the replica last added the job up to `time`. If the job is absent at `time`, when it is added again. */
export function addedAt({ from, removals }: Life, time: number): number {
  return removals.findLast((removal) => removal.from <= time)?.to ?? from;
}

/** The last time, up to `time`, at which the record was lost or deleted. `-Infinity` if it never was. */
export function lastLossBefore({ history }: Inquiry, time: number): number {
  return Math.max(...[...history.dataLosses, ...history.deletions].filter((at) => at <= time));
}

/** The last time a replica with another period could write the record. If Redis was frozen, the write lands later. */
export function endOfOtherSchedule({ history }: Inquiry, period: number, time: number): number {
  const rivals = history.lives.filter((life) => life.period !== period && life.from <= time);
  const endedAt = Math.max(...rivals.map((life) => life.endedAt));
  return history.outages.find(({ from, to }) => from <= endedAt && endedAt <= to)?.to ?? endedAt;
}

/** The deadline for one of these replicas to read and repair the record after `since`. `Infinity` if none has to. */
export function noticedAt(inquiry: Inquiry, lives: readonly Life[], since: number): number {
  const reads = lives.flatMap((life) =>
    timesToRead(inquiry, life, since).filter((span) => isWatching(inquiry, life, span)),
  );
  return Math.min(...reads.map(({ to }) => to));
}

/** When the record must match the schedule with this period again, after the last loss or deploy before `time`. */
export function followsScheduleAt(inquiry: Inquiry, period: number, time: number): number {
  const lives = inquiry.history.lives.filter((life) => life.period === period && !inquiry.hasWrongClock(life, time));
  return noticedAt(inquiry, lives, Math.max(lastLossBefore(inquiry, time), endOfOtherSchedule(inquiry, period, time)));
}

/** True if the record must have had this tick as its next fire time, given the losses and deploys up to `time`. */
export function mustBeExpected(inquiry: Inquiry, due: number, time: number): boolean {
  const periods = new Set(inquiry.history.lives.map(({ period }) => period));
  return [...periods].some(
    (period) => due % period === 0 && followsScheduleAt(inquiry, period, time) < due - inquiry.maxSkew,
  );
}

/** True if the record was deleted, and a call may have been waiting for the job lock shortly before `status`. */
export function isDeletedWhileWaiting(inquiry: Inquiry, status: Span): boolean {
  return inquiry.history.deletions.includes(lastLossBefore(inquiry, status.to)) && hasWaitingCall(inquiry, status);
}

/** True if a run has kept its lock through the last loss of data, and a call may have been waiting for that run. */
export function isLostWhileWaiting(inquiry: Inquiry, status: Span): boolean {
  const { runs, restarts } = inquiry.history;
  const lostAt = lastLossBefore(inquiry, status.to);
  const isInRestart = restarts.some(({ from, to }) => from <= lostAt && lostAt <= to);
  const hasLongRun = runs.some(({ from, to }) => from < lostAt && status.from - reactionOf(inquiry) < to);
  return isInRestart && hasLongRun && hasWaitingCall(inquiry, status);
}

function hasWaitingCall(inquiry: Inquiry, status: Span): boolean {
  const { history, catchUp } = inquiry;
  if (catchUp === 0) return false;

  const from = status.from - reactionOf(inquiry);
  return history.calls.some(({ at }) => {
    const wait = { from: Math.max(at, from), to: Math.min(at + catchUp, status.to) };
    return wait.from <= wait.to && !inquiry.isLockFree(wait);
  });
}

/** The replica must read the record within each of the returned spans, unless it has a fault during that span. */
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
