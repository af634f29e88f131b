// Pure functions that interpret a job record: which ticks are handled, which is next, and whether a tick may run again.
import type { JobRun } from '../../../interfaces/job.interface.js';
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
  /** True if Redis had reverted to an older record, and this read wrote back the newer one that it had seen before. */
  readonly isRestored?: boolean;
  /** The time on the Redis clock when the record was read. */
  readonly redisNow: number;
  /** How far this replica's clock is ahead of the Redis clock. Negative if it is behind. */
  readonly clockSkewMs: number;
  /** The ticks that this process reported locally but could not record, because Redis was unavailable. */
  readonly reportedHere?: TickRange | undefined;
}

/** Consecutive ticks, both ends included. */
export interface TickRange {
  readonly from: number;
  readonly to: number;
}

/** Compares a tick with the watermark. A tick after it has neither started nor been reported missed. */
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

  // A timer call may take its `due` from the tick key. After the period was shortened, an old key may still be there
  // and name a tick that ran long ago.
  if (begun.includes(tick.due)) return 'before the watermark';

  // Each replica's timer fires at different times, so `due` cannot be compared. Instead, a call is a new tick if it
  // comes at least `minHold` after the last recorded call, on the Redis clock.
  const isNewTick = tick.calledAt - view.clockSkewMs >= lastCall + job.minHold;
  const wasClockSetBack = lastCall > view.redisNow + job.minHold;
  return isNewTick || wasClockSetBack ? 'after the watermark' : 'at the watermark';
}

/**
 * Returns the part of a removed job's record that a reader may use: normally just the list of started ticks. If the job
 * may repeat an unfinished tick and `takesOver()` accepts that tick, the result also has its run and the watermark.
 */
export function readTombstone(job: Job, stored: JobRecord, takesOver: (due: number) => boolean): JobRecord {
  const { watermark, progress } = stored;
  if (watermark === undefined || progress === undefined) return tombstoneOf(stored);

  const mayRepeat = job.repeatsInterrupted && mayRunAgain(job, progress);
  return mayRepeat && takesOver(watermark) ? stored : tombstoneOf(stored);
}

/**
 * Hides the caller's own unconfirmed start from a tombstone, so that the caller records the start again.
 *
 * Suppose a call records its start, the reply is lost, and then the job is removed. The tombstone lists the tick as
 * started although the job's code never ran, so no call would run the tick or report it.
 *
 * @param ownRunId - the run whose start the caller has tried to record.
 */
export function withoutRemovedStart(view: RecordView, ownRunId: string | undefined): RecordView {
  const { record, removedRun: run } = view;
  const isOwnFirstStart = run?.state === 'running' && run.attempt === 1 && idOf(run) === ownRunId;
  // With `'repeat'`, the tombstone still includes the run. The call recognizes it as its own, so nothing needs hiding.
  if (!isOwnFirstStart || record.run !== undefined) return view;

  const begun = record.begun?.filter((due) => due !== run.due);
  return { ...view, record: { ...record, begun, tracedCall: undefined } };
}

/**
 * True if a calendar tick has neither started nor been reported as missed. The watermark alone is not enough: after a
 * job is removed and re-added, `begun` may list started ticks that are ahead of the new watermark.
 */
export function isOpen(record: JobRecord, due: number): boolean {
  return due > closedUpTo(record) && record.begun?.includes(due) !== true;
}

/** Returns the first calendar tick after `time` that has neither started nor been reported as missed. */
export function nextOpenTick(record: JobRecord, schedule: Schedule, time: number): number {
  let next = schedule.nextAfter(Math.max(time, closedUpTo(record)));
  while (record.begun?.includes(next) === true) next = schedule.nextAfter(next);
  return next;
}

/**
 * The time up to which all ticks are treated as handled, normally the watermark. If the `begun` list is full, older
 * started ticks may have dropped out of it, so everything up to its oldest tick is treated as handled too.
 */
function closedUpTo({ watermark = -Infinity, begun = [] }: JobRecord): number {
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
    // Unless the date is listed as started, return it, even if it is older than all ticks in a tombstone and so cannot
    // start. The job must still be called for it, because that call reports it as late.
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

/** The time of the last timer tick that started or was missed, on this replica's clock. */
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
 * True if the record shows that the latest run of the tick at `due` succeeded. It can only show that for the job's last
 * run, for the tick at the watermark, and for ticks with a success receipt.
 */
export function hasSucceeded(record: JobRecord, due: number): boolean {
  const { run, watermark, progress } = record;
  if (run?.due === due) return run.state === 'succeeded';

  const hasWatermarkTickSucceeded = watermark === due && progress?.ending === 'succeeded';
  return hasWatermarkTickSucceeded || hasReceipt(record, receiptOfSuccess(due));
}

/** A calendar job's stored next fire time. `Infinity` if there is none, or if that tick was already handled. */
export function nextFireTimeOf({ watermark = -Infinity, next = Infinity }: JobRecord): number {
  return next > watermark ? next : Infinity;
}

/** The stored next fire time on this replica's clock. A timer's is stored on the Redis clock, so it is converted. */
export function localNextFireTime({ record, clockSkewMs }: RecordView, { kind }: Schedule): number {
  return kind === 'timer' ? (record.next ?? Infinity) + clockSkewMs : nextFireTimeOf(record);
}

/** The tick that follows the one at `time`. Timer ticks are at least `minHold` apart, however short the period. */
export function tickAfter({ minHold }: Job, schedule: Schedule, time: number): number {
  const next = schedule.nextAfter(time);
  return schedule.kind === 'timer' ? Math.max(next, time + minHold) : next;
}

/**
 * True if the tick at the watermark may get another attempt. While the tick is running, true means that it might be
 * repeated after an interruption, so other replicas should wait as standbys.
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

/**
 * True if the first record's next fire time is a tick that `seen` has already handled. A timer may fire slightly early,
 * so a call just before that time also qualifies, provided that `seen` has a later next fire time.
 */
function expectsTickSettledIn({ next = Infinity }: JobRecord, seen: JobRecord): boolean {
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

  // A timer does not fire exactly at `first`. So treat `first` as reported if the reported range starts any time before
  // the tick that follows it.
  const isReported = schedule.nextAfter(first) > reportedHere.from;
  return isReported ? Math.max(first, schedule.nextAfter(reportedHere.to)) : first;
}

/**
 * Returns the earliest time at which a timer call belongs to `tick`. The record expects `tick` one or two periods after
 * the previous tick, but any call at least `minHold` after the previous tick would run it.
 */
function earliestCallOfTimer(job: Job, view: RecordView, schedule: Schedule, tick: number): number {
  const period = tickAfter(job, schedule, tick) - tick;
  return Math.min(tick, (lastTickOfTimer(view) ?? tick - period) + job.minHold);
}
