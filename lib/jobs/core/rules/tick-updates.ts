// Pure functions that build the record updates for ticks: advancing the watermark, misses, and the next fire time.
import { isTimer, type Job, type Skip, type Tick } from './job.js';
import type { RecordUpdate } from './record-update.js';
import { firstUnreportedTick, nextFireTimeOf, nextOpenTick, tickAfter, type RecordView } from './record-view.js';

/** The placeholder for the record's `calledAt` when an interval misses ticks before it has ever been called. */
const NEVER_CALLED = 0;

/** Moves the watermark to `tick` and sets the next fire time. Any ticks skipped on the way are reported as missed. */
export function advanceWatermark(job: Job, view: RecordView, tick: Tick): RecordUpdate {
  const { due, schedule } = tick;
  const calledAt = tick.calledAt - view.clockSkewMs;
  const next = isTimer(tick) ? tickAfter(job, schedule, calledAt) : nextOpenTick(view.record, schedule, due);
  const record = { ...view.record, watermark: due, calledAt, next, progress: undefined };

  // Check whether an earlier tick was skipped. Replicas' timers are out of step, so a timer tick is only missed if this
  // call is a full period late. Check `due` as well as `calledAt`: if the timer fired on time and an outage only
  // delayed the claim, this call is for the expected tick, and nothing was skipped.
  const first = firstUnreportedTick(job, view, schedule);
  const isAPeriodLate = (): boolean => tickAfter(job, schedule, first) <= tick.calledAt && first + job.minHold <= due;
  const hasPassedTicks = isTimer(tick) ? isAPeriodLate() : first < due;
  return { record, reports: hasPassedTicks ? [{ kind: 'down', due: first }] : [] };
}

/** Records a tick as missed when the job was called for it but could not run. It must be after the watermark. */
export function missTick(job: Job, view: RecordView, tick: Tick, skip: Skip): RecordUpdate {
  const { record, reports } = advanceWatermark(job, view, tick);
  return { record, reports: [...reports, { kind: 'missed', due: tick.due, skip }] };
}

/** Records the ticks from `first` to `last` as missed, when no replica called the job for them. */
export function missTicks(job: Job, view: RecordView, first: number, last: Tick): RecordUpdate {
  const moved = advanceWatermark(job, view, last).record;
  // For a timer, keep the old `calledAt`. If it moved to the missed tick, a real call within `minHold` of that time
  // would be mistaken for the missed tick, and would not run either.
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
 * Returns an update that sets the next fire time when a call takes over an unfinished tick from a removed job's
 * tombstone. `JobWatcher` would normally set it, but skips the job for as long as that call waits as a standby. Returns
 * `undefined` if there is nothing to set.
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
 * Postpones an interval's next fire time to `next` without reporting a miss. Both times are on this replica's clock.
 *
 * @param since - the start of the current period, stored as `calledAt` if the record has none. Without that fixed
 *   point, a job that was never called could be postponed forever.
 */
export function postponeTimer({ record, clockSkewMs }: RecordView, since: number, next: number): RecordUpdate {
  const { calledAt = since - clockSkewMs } = record;
  return { record: { ...record, calledAt, next: next - clockSkewMs }, reports: [] };
}
