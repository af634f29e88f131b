// Pure functions that build the record updates for ticks. They mark a tick as handled by advancing the watermark,
// report missed ticks, and set the next fire time.
import { isTimer, type Job, type Skip, type Tick } from './job.js';
import type { RecordUpdate } from './record-update.js';
import { firstUnreportedTick, nextFireTimeOf, nextOpenTick, tickAfter, type RecordView } from './record-view.js';

/** The placeholder for the record's `calledAt` when an interval misses ticks before it has ever been called. */
const NEVER_CALLED = 0;

/**
 * Makes `tick` the latest handled tick (the watermark), and sets the next fire time. Earlier ticks that were never
 * handled are reported as missed.
 */
export function advanceWatermark(job: Job, view: RecordView, tick: Tick): RecordUpdate {
  const { due, schedule } = tick;
  const calledAt = tick.calledAt - view.clockSkewMs;
  const next = isTimer(tick) ? tickAfter(job, schedule, calledAt) : nextOpenTick(view.record, schedule, due);
  const record = { ...view.record, watermark: due, calledAt, next, progress: undefined };

  // If a tick before this one was never handled, report it as missed.
  const first = firstUnreportedTick(job, view, schedule);
  // An interval fires at a different time on each replica, so a tick is only missed if this call is a full period late.
  // A late `calledAt` does not prove that: the interval may have fired on time, and then waited for Redis during an
  // outage. So `due`, the time at which it fired, must be late too.
  const isAPeriodLate = (): boolean => tickAfter(job, schedule, first) <= tick.calledAt && first + job.minHold <= due;
  const hasPassedTicks = isTimer(tick) ? isAPeriodLate() : first < due;
  return { record, reports: hasPassedTicks ? [{ kind: 'down', due: first }] : [] };
}

/** Records a tick as missed when the job was called for it but could not run. Only pass a tick not yet handled. */
export function missTick(job: Job, view: RecordView, tick: Tick, skip: Skip): RecordUpdate {
  const { record, reports } = advanceWatermark(job, view, tick);
  return { record, reports: [...reports, { kind: 'missed', due: tick.due, skip }] };
}

/** Records the ticks from `first` to `last` as missed, when no replica called the job for them. */
export function missTicks(job: Job, view: RecordView, first: number, last: Tick): RecordUpdate {
  const moved = advanceWatermark(job, view, last).record;
  // For an interval job, keep the time of the last real call. Calls within `minHold` of `calledAt` are treated as the
  // same tick. If `calledAt` moved to the missed tick, a real call just after that tick would be skipped too.
  const { watermark, calledAt = watermark ?? NEVER_CALLED } = view.record;
  const record = isTimer(last) ? { ...moved, calledAt } : moved;
  return { record, reports: [{ kind: 'down', due: first }] };
}

/** Records all ticks up to `last` as missed, without repeating reports that this process made during an outage. */
export function missOpenTicks(job: Job, view: RecordView, last: Tick): RecordUpdate {
  const first = firstUnreportedTick(job, view, last.schedule);
  const update = missTicks(job, view, first, last);
  return first <= last.due ? update : { ...update, reports: [] };
}

export function setNextFireTime({ record }: RecordView, next: number): RecordUpdate {
  return { record: { ...record, next }, reports: [] };
}

/**
 * Returns an update that sets the next fire time after a job's removal, or `undefined` if there is nothing to set.
 *
 * Normally, `JobWatcher` sets that time. But the job may have an unfinished tick from before its removal. While a call
 * waits to repeat that tick, `JobWatcher` skips the job, so the call has to set the time itself.
 */
export function fireTimeAfterTakeOver(job: Job, view: RecordView, tick: Tick): RecordUpdate | undefined {
  if (view.record.staysRemoved !== true || job.isRunOnce === true) return undefined;

  const { next = Infinity } = advanceWatermark(job, view, tick).record;
  return next === Infinity ? undefined : setNextFireTime(view, next);
}

/** Replaces an overdue next fire time that is not in the current schedule, and reports the old tick as dropped. */
export function dropNextFireTime({ record }: RecordView, next: number): RecordUpdate {
  return { record: { ...record, next }, reports: [{ kind: 'dropped', due: nextFireTimeOf(record) }] };
}

/**
 * Postpones an interval job's next fire time to `next` without reporting a miss. `since` and `next` are on this
 * replica's clock.
 *
 * @param since - the start of the current period.
 */
export function postponeTimer({ record, clockSkewMs }: RecordView, since: number, next: number): RecordUpdate {
  // A tick can only be postponed to two periods after the previous tick. A job that was never called has no previous
  // tick, and could be postponed forever. So store the start of the period as its last call.
  const { calledAt = since - clockSkewMs } = record;
  return { record: { ...record, calledAt, next: next - clockSkewMs }, reports: [] };
}
