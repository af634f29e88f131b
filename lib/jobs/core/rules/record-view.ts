// Pure functions that interpret a job record: which ticks are handled, which is next, and whether a tick may run again.
import type { JobRun } from '../../../api/interfaces/job.interface.js';
import { DATES, isTimer, MIN_TOLERANCE_MS, toleranceOf, type Job, type Schedule, type Tick } from './job.js';
import { hasReceipt, receiptOfSuccess } from './receipts.js';
import { idOf, lastCallOf, tombstoneOf, type JobRecord, type Progress } from './record-format.js';

/** A tick is not repeated after this many crashes, so a job that kills its process cannot kill every replica. */
const MAX_CRASHES = 2;

/** How many recently started ticks the record keeps in `begun`. */
export const REMEMBERED_TICKS = 8;

/** The result of reading a job record, with the clock readings and local state needed to interpret it. */
export interface RecordView {
  readonly record: JobRecord;
  /** True if the job was removed, so `record` is only its tombstone. */
  readonly isRemoved?: boolean;
  /** If the job was removed: its last run, which `record` may no longer include. */
  readonly removedRun?: JobRun | undefined;
  /** True if this read found that Redis had reverted to an older record, and restored this process's newer copy. */
  readonly isRestored?: boolean;
  /** The time on the Redis clock when the record was read. */
  readonly redisNow: number;
  /** How far this replica's clock is ahead of the Redis clock. Negative if it is behind. */
  readonly clockSkewMs: number;
  /**
   * The time since which Redis has lost no write to the record, on this replica's clock. A restart or failover may have
   * lost earlier writes. Absent or `-Infinity` if the store never loses writes.
   */
  readonly intactSince?: number | undefined;
  /** The ticks that this process reported locally but could not record, because Redis was unavailable. */
  readonly reportedHere?: TickRange | undefined;
}

/** Consecutive ticks, both ends included. */
export interface TickRange {
  readonly from: number;
  readonly to: number;
}

/**
 * Compares a tick with the watermark, which is the latest handled tick. "After the watermark" means that the tick has
 * neither started nor been reported as missed.
 */
export function positionOf(
  job: Job,
  view: RecordView,
  tick: Tick,
): 'after the watermark' | 'at the watermark' | 'before the watermark' {
  const { watermark, begun = [] } = view.record;
  if (watermark === tick.due) return 'at the watermark';
  if (!isTimer(tick)) return isOpen(view.record, tick.due) ? 'after the watermark' : 'before the watermark';

  const lastCall = lastCallOf(view.record);
  if (lastCall === undefined) return 'after the watermark';

  // An interval call may copy its `due` from the Redis key with which the tick was claimed. If the interval was
  // shortened, say from 1 h to 1 min, an old key may still exist. `due` is then a tick that ran long ago.
  if (begun.includes(tick.due)) return 'before the watermark';

  // An interval or a timeout fires at a different time on each replica, so due times cannot be compared. Instead, a
  // call is a new tick if it comes at least `minHold` after the last recorded call, on the Redis clock.
  const isNewTick = tick.calledAt - view.clockSkewMs >= lastCall + job.minHold;
  const wasClockSetBack = lastCall > view.redisNow + job.minHold;
  return isNewTick || wasClockSetBack ? 'after the watermark' : 'at the watermark';
}

/**
 * Returns the part of a removed job's record that the caller may use. Normally, that is just the list of started ticks.
 * A caller that may repeat an unfinished tick gets all of `stored`, including that tick's run.
 *
 * @param takesOver - returns true if the caller wants to take over the unfinished tick at `due`.
 */
export function readTombstone(job: Job, stored: JobRecord, takesOver: (due: number) => boolean): JobRecord {
  const { watermark, progress } = stored;
  if (watermark === undefined || progress === undefined) return tombstoneOf(stored);

  const mayRepeat = job.repeatsInterrupted && mayRunAgain(job, progress);
  return mayRepeat && takesOver(watermark) ? stored : tombstoneOf(stored);
}

/**
 * Hides the caller's own run from a removed job's tombstone, so that the tick can still start.
 *
 * Suppose a call writes "started" to Redis, but the reply is lost, so the job's code is not called yet. Then the job is
 * removed. The call retries, and finds its tick listed as started. Without this function, no call would run the tick or
 * report it.
 *
 * @param ownRunId - the run whose start the caller has tried to record.
 */
export function withoutRemovedStart(view: RecordView, ownRunId: string | undefined): RecordView {
  const { record, removedRun: run } = view;
  const isOwnFirstStart = run?.state === 'running' && run.attempt === 1 && idOf(run) === ownRunId;
  // With `onInterrupted: 'repeat'`, the removed job's record still includes the run. The caller can then see that it
  // started the tick itself, so the view needs no change.
  if (!isOwnFirstStart || record.run !== undefined) return view;

  const begun = record.begun?.filter((due) => due !== run.due);
  return { ...view, record: { ...record, begun, tracedCall: undefined } };
}

/** True if the cron or date tick at `due` has neither started nor been reported as missed. */
export function isOpen(record: JobRecord, due: number): boolean {
  // Check the list of started ticks too. A job that was removed and re-added keeps its old list, which may include
  // ticks later than any that it has handled since.
  return due > closedUpTo(record) && record.begun?.includes(due) !== true;
}

/** Returns the first cron or date tick after `time` that has neither started nor been reported as missed. */
export function nextOpenTick(record: JobRecord, schedule: Schedule, time: number): number {
  let next = schedule.nextAfter(Math.max(time, closedUpTo(record)));
  while (record.begun?.includes(next) === true) next = schedule.nextAfter(next);
  return next;
}

/** Returns the time up to which all ticks are treated as handled. */
function closedUpTo({ watermark = -Infinity, begun = [] }: JobRecord): number {
  // Normally, this is the watermark (the latest handled tick). But once the list of started ticks is full, older ticks
  // may have dropped out of it. They must not run again, so treat everything up to the oldest listed tick as handled.
  return begun.length < REMEMBERED_TICKS ? watermark : Math.max(watermark, Math.min(...begun));
}

/**
 * Returns the first tick of `schedule` that still has to be run or reported as missed, on this replica's clock.
 * `Infinity` if none is known.
 */
export function firstUnmetTick(job: Job, { record, clockSkewMs }: RecordView, schedule: Schedule): number {
  const { watermark = -Infinity, calledAt = watermark, next } = record;
  if (schedule.kind === 'timer') return Math.max(next ?? Infinity, tickAfter(job, schedule, calledAt)) + clockSkewMs;
  if (schedule === DATES) return nextFireTimeOf(record);
  if (schedule.isOneDate === true) {
    // A re-added job may have a date that is too old to start, because it is before all the started ticks in the old
    // job's tombstone. Return that date anyway. The job is then called for it, and that call reports it as late.
    const date = schedule.nextAfter(watermark);
    return record.begun?.includes(date) === true ? Infinity : date;
  }

  const isNewJob = record.watermark === undefined && next === undefined;
  if (isNewJob) return Infinity;

  // The schedule may have changed since `next` was stored. Ignore the new schedule's ticks before `next`, or they would
  // look missed although they were never scheduled.
  const justBeforeNext = next === undefined ? -Infinity : next - 1;
  return nextOpenTick(record, schedule, justBeforeNext);
}

/** Returns the time of an interval job's latest tick, whether it started or was missed, on this replica's clock. */
export function lastTickOfTimer({
  record: { watermark, calledAt, begun = [] },
  clockSkewMs,
}: RecordView): number | undefined {
  const wasMissed = watermark !== undefined && !begun.includes(watermark);
  return wasMissed || calledAt === undefined ? watermark : calledAt + clockSkewMs;
}

/** Returns the latest handled tick if it was missed and the job has not run since, not even manually. */
export function missedTickOf({ watermark, progress, begun = [], run }: JobRecord): number | undefined {
  if (watermark === undefined || progress !== undefined || begun.includes(watermark)) return undefined;

  return run !== undefined && run.startedAt >= watermark ? undefined : watermark;
}

/**
 * True if the record shows that the latest run of the tick at `due` succeeded. The record only covers the job's last
 * run, the latest handled tick, and ticks saved by `rememberSuccess()`. For any other tick, the result is false.
 */
export function hasSucceeded(record: JobRecord, due: number): boolean {
  const { run, watermark, progress } = record;
  if (run?.due === due) return run.state === 'succeeded';

  const hasWatermarkTickSucceeded = watermark === due && progress?.ending === 'succeeded';
  return hasWatermarkTickSucceeded || hasReceipt(record, receiptOfSuccess(due));
}

/** A cron or date job's stored next fire time. `Infinity` if there is none, or if that tick was already handled. */
export function nextFireTimeOf({ watermark = -Infinity, next = Infinity }: JobRecord): number {
  return next > watermark ? next : Infinity;
}

/** Returns the stored next fire time on this replica's clock. Interval jobs store it on the Redis clock. */
export function localNextFireTime({ record, clockSkewMs }: RecordView, { kind }: Schedule): number {
  return kind === 'timer' ? (record.next ?? Infinity) + clockSkewMs : nextFireTimeOf(record);
}

/** Returns the first tick after `time`. Interval ticks are at least `minHold` apart, however short the period. */
export function tickAfter({ minHold }: Job, schedule: Schedule, time: number): number {
  const next = schedule.nextAfter(time);
  return schedule.kind === 'timer' ? Math.max(next, time + minHold) : next;
}

/**
 * True if the latest handled tick may get another attempt. For a tick that is still running, true means that other
 * replicas should keep waiting, because they may have to repeat the tick if the run is interrupted.
 */
export function mayRunAgain({ repeatsInterrupted }: Job, progress: Progress): boolean {
  switch (progress.ending) {
    case 'not begun':
      return true;
    case undefined: // still running
    case 'crashed':
    case 'shut down':
      return repeatsInterrupted && crashesOf(progress) < MAX_CRASHES;
    case 'stopped':
    case 'succeeded':
    case 'failed':
      return false;
  }
}

/** How long after a tick's due time another attempt may still start. */
export function timeToRunAgain(job: Job, { ending }: Progress): number {
  return ending === 'not begun' ? Math.max(toleranceOf(job), job.catchUp) : job.catchUp;
}

export function crashesOf({ crashes, ending }: Progress): number {
  return ending === 'crashed' ? crashes + 1 : crashes;
}

/**
 * True if `stored` is older than a record that this process has already `seen`, as after Redis loads a snapshot. A
 * lower version is not enough proof, because versions start over when a record is deleted.
 */
export function isOlderThan(stored: JobRecord, seen: JobRecord): boolean {
  if (stored.version >= seen.version) return false;

  const [storedTick, seenTick] = [lastSettledTick(stored), lastSettledTick(seen)];
  if (storedTick === -Infinity) return expectsTickSettledIn(stored, seen);
  if (storedTick !== seenTick) return storedTick < seenTick;

  const lacksEnd = stored.run?.state === 'running' && seen.run?.state !== 'running';
  return lacksEnd || (stored.run?.startedAt ?? -Infinity) < (seen.run?.startedAt ?? -Infinity);
}

function lastSettledTick({ watermark = -Infinity, begun = [] }: JobRecord): number {
  return Math.max(watermark, ...begun);
}

/** True if the record in the first argument is still waiting for a tick that the `seen` record has already handled. */
function expectsTickSettledIn({ next = Infinity }: JobRecord, seen: JobRecord): boolean {
  // An interval may fire slightly early: a call at 11:59:59.998 can handle the tick expected at 12:00. Accept such an
  // early call if the `seen` record has moved on to a later next fire time.
  const isNearLastCall = next < (lastCallOf(seen) ?? -Infinity) + MIN_TOLERANCE_MS && next < (seen.next ?? -Infinity);
  return next <= lastSettledTick(seen) || isNearLastCall;
}

/**
 * Returns the first tick that still has to be run or reported. Unlike `firstUnmetTick()`, it skips ticks that this
 * process already ran or reported while Redis was unavailable, which the record does not show.
 */
export function firstUnreportedTick(job: Job, view: RecordView, schedule: Schedule): number {
  const first = firstUnmetTick(job, view, schedule);
  const { reportedHere } = view;
  if (reportedHere === undefined || first === Infinity) return first;

  const earliestCall = schedule.kind === 'timer' ? earliestCallOfTimer(job, view, schedule, first) : first;
  if (earliestCall > reportedHere.to) return first;

  // An interval does not fire exactly on time: an hourly tick expected at 12:00 may have been reported as 12:20. So
  // treat the `first` tick as reported if this process's reports begin before the following tick, at 13:00.
  const isReported = schedule.nextAfter(first) > reportedHere.from;
  return isReported ? Math.max(first, schedule.nextAfter(reportedHere.to)) : first;
}

/**
 * Returns the earliest time at which a call to an interval job would run `tick`. That is `minHold` after the previous
 * tick, although `tick` is only expected after one or two periods. For example, an hourly job with a `minHold` of
 * 50 min ran at 12:00. A call at 12:50 already runs the tick expected at 13:00.
 */
function earliestCallOfTimer(job: Job, view: RecordView, schedule: Schedule, tick: number): number {
  const period = tickAfter(job, schedule, tick) - tick;
  return Math.min(tick, (lastTickOfTimer(view) ?? tick - period) + job.minHold);
}
