// Pure functions that decide what a replica does for a job between ticks. They correct the record's next fire time if
// it is missing or wrong, and handle a tick that has not started by that time.
import { MIN_TOLERANCE_MS, toleranceOf, type Job, type KnownSchedule, type Tick } from './job.js';
import type { RecordUpdate } from './record-update.js';
import {
  firstUnmetTick,
  firstUnreportedTick,
  isOpen,
  lastTickOfTimer,
  localNextFireTime,
  nextFireTimeOf,
  nextOpenTick,
  tickAfter,
  type RecordView,
} from './record-view.js';
import { dropNextFireTime, missOpenTicks, missTicks, postponeTimer, setNextFireTime } from './tick-updates.js';

/**
 * How late a tick may be before the replicas treat it as overdue. This is long enough for a normal scheduler delay, and
 * short enough that they react before the job is shown as overdue to operators.
 */
const GRACE_MS = MIN_TOLERANCE_MS;

/**
 * An interval job with `catchUp` waits at most this share of its period for a late tick, and then catches up on it.
 * Waiting the full `GRACE_MS` (1 s) would stretch a 2 s interval to 3 s.
 */
const RHYTHM_SHARE = 0.1;

/** The inputs of `decideBetweenTicks()` besides the record. Times are on this replica's clock. */
export interface WatchState {
  readonly schedule: KnownSchedule;
  readonly now: number;
  /** The time at which this replica began to watch the job, usually at startup. */
  readonly startedAt: number;
  /** The time at which `catchUpDelay` ends. The delay keeps short-lived scripts from running missed ticks. */
  readonly catchesUpAt: number;
  /** The time at which this replica's scheduler last called the job. Until the first call, the time watching began. */
  readonly firedAt: number;
  /** The time at which this replica last called the job to catch up on a tick. */
  readonly lastCatchUpAt: number;
  /** The last tick for which this replica called the job. Cleared once the record's next fire time is past it. */
  readonly openTick: number | undefined;
  /** The next fire time that this replica found in the record at startup and overwrote, if any. */
  readonly replacedFireTime: number | undefined;
}

export type WatchStep =
  | { readonly kind: 'call'; readonly tick: Tick }
  | { readonly kind: 'write'; readonly recordUpdate: RecordUpdate }
  | { readonly kind: 'wait'; readonly until: number };

export function decideBetweenTicks(job: Job, view: RecordView, state: WatchState): WatchStep {
  const { schedule, now, replacedFireTime = Infinity } = state;
  const isTimer = schedule.kind === 'timer';
  const step = isTimer ? decideForTimer(job, view, state) : decideForCalendar(job, view, state);
  if (step.kind !== 'wait') return step;

  // A rolling deploy may change the schedule, say from 10:00 to 11:00. This replica stores 11:00 as the next fire time
  // at startup. An old replica may write 10:00 back and then exit, so the job would soon look overdue. To prevent that,
  // keep checking the record until just after 10:00, and store 11:00 again if needed.
  const timeLeft = replacedFireTime + GRACE_MS - (isTimer ? now - view.clockSkewMs : Math.max(now, view.redisNow));
  if (timeLeft <= 0) return step;

  const unmet = view.record.next === replacedFireTime ? firstUnmetTick(job, view, schedule) : -Infinity;
  const isOfOldSchedule = unmet > localNextFireTime(view, schedule);
  if (isOfOldSchedule) return write(setNextFireTime(view, isTimer ? unmet - view.clockSkewMs : unmet));
  return waitUntil(Math.min(step.until, now + timeLeft));
}

/** Decides the next step for a cron or date job. */
function decideForCalendar(job: Job, view: RecordView, state: WatchState): WatchStep {
  const { schedule, now, startedAt, catchesUpAt } = state;
  const fireTime = nextFireTimeOf(view.record);

  // With `onBackendError: 'run'`, this replica may have run ticks during a Redis outage without recording them. Move
  // the next fire time past those ticks, so that they do not look missed.
  if (job.runsWithoutRedis && view.record.next !== undefined) {
    const next = firstUnreportedTick(job, view, schedule);
    if (next > firstUnmetTick(job, view, schedule)) return write(setNextFireTime(view, next));
  }

  // During a deploy, replicas may have different schedules, and none can tell which is newer. So the earliest next tick
  // wins. If this replica's tick is earlier than the stored time, store it. Otherwise, keep the stored time until it
  // has passed.
  const own = ownTickOfCalendar(job, view, state);
  if (own < fireTime) return write(setNextFireTime(view, own));

  // Give the tick time to start. Measure that time on the local clock or the Redis clock, whichever is ahead.
  // Otherwise, a replica whose clock is behind would only react after operators already see the job as overdue.
  const timeLeft = fireTime + GRACE_MS - Math.max(now, view.redisNow);
  if (timeLeft > 0) return waitUntil(now + timeLeft);

  const unmet = firstUnmetTick(job, view, schedule);
  if (unmet <= fireTime) return decideOnOverdueTick(job, view, unmet, state);
  if (startedAt <= fireTime) return write(setNextFireTime(view, unmet));

  // The stored fire time passed before this replica started, and does not match the current schedule. But the app may
  // set its real cron pattern just after startup, and would then have to catch up on that tick. So wait until
  // `catchUpDelay` ends before dropping the stored time.
  const isStarting = now < catchesUpAt && catchesUpAt < Infinity;
  return isStarting ? waitUntil(catchesUpAt) : write(dropNextFireTime(view, unmet));
}

/** Returns what this replica would store as the next fire time of a cron or date job: normally its next tick. */
function ownTickOfCalendar(job: Job, view: RecordView, state: WatchState): number {
  const { schedule, now, firedAt } = state;
  const { record } = view;

  // Return a past tick only if this replica is known to have missed it during a Redis outage. Other past ticks may just
  // look missed, because they ran and Redis then lost the record.
  const missed = tickMissedHere(job, view, state);
  const isStillUnmet = missed !== undefined && isOpen(record, missed) && schedule.nextAfter(missed - 1) === missed;
  if (isStillUnmet) return missed;

  // Performance: finding the next cron tick takes several milliseconds, unless the search starts from the same time as
  // before. So first search from `firedAt`. Unlike `now`, it stays the same for all polls between two ticks.
  const afterLastCall = nextOpenTick(record, schedule, firedAt);
  const present = Math.max(now, view.redisNow);
  return afterLastCall > present ? afterLastCall : nextOpenTick(record, schedule, present);
}

/**
 * Handles an overdue tick of a cron or date job. If this replica has already called the job for that tick, the tick is
 * recorded as missed. If not, nothing is done here: the scheduler may still fire, and `decideAtStartup()` handles ticks
 * from before startup.
 */
function decideOnOverdueTick(job: Job, view: RecordView, unmet: number, state: WatchState): WatchStep {
  const { schedule, now, openTick = -Infinity } = state;
  const due = openTick < unmet ? undefined : schedule.lastBetween(unmet, openTick);
  if (due === undefined) return waitUntil(Infinity);

  // A recorded miss cannot be undone, so wait until it is too late for every replica to start the tick.
  const timeLeft = due + Math.max(toleranceOf(job), job.catchUp) + GRACE_MS - Math.min(now, view.redisNow);
  if (timeLeft > 0) return waitUntil(now + Math.max(timeLeft, GRACE_MS));
  return write(missOpenTicks(job, view, { due, calledAt: due, schedule }));
}

/**
 * Decides the next step for an interval job. Each replica's timer counts from its own startup. So if the replica that
 * ran the last tick is gone, the remaining timers fire up to one period after the record's next fire time.
 */
function decideForTimer(job: Job, view: RecordView, state: WatchState): WatchStep {
  const { schedule, now } = state;
  const period = tickAfter(job, schedule, now) - now;
  const grace = job.catchUp > 0 ? Math.min(GRACE_MS, Math.ceil(RHYTHM_SHARE * period)) : GRACE_MS;
  const timer = { ...state, period, grace, fireTime: localNextFireTime(view, schedule) };

  const step = waitForFireTime(job, view, timer) ?? decideOnOverdueTimer(job, view, timer);
  // Read the record again after about one period at the latest. Another replica may run the job right now and then die.
  // The next tick would be due one period from now, and this replica must notice if it does not start.
  return step.kind === 'wait' ? waitUntil(Math.min(step.until, now + period + grace)) : step;
}

interface TimerState extends WatchState {
  readonly period: number;
  /** How late a tick may be before this replica treats it as overdue. */
  readonly grace: number;
  /** The next fire time that is stored in the record. */
  readonly fireTime: number;
}

interface OverdueTimer extends TimerState {
  /** The most recent of the ticks that are overdue. */
  readonly tick: Tick;
  /** The time of the last tick that started or was recorded as missed. */
  readonly previous: number;
}

/**
 * Decides the next step for an interval job that is not overdue: normally, to wait for the stored next fire time. A
 * stored time that is missing, or based on a different period, is corrected first.
 *
 * Returns `undefined` if the job is overdue.
 */
function waitForFireTime(job: Job, view: RecordView, timer: TimerState): WatchStep | undefined {
  const { schedule, now, grace, fireTime } = timer;

  const own = ownTickOfTimer(job, view, timer);
  if (own + GRACE_MS < fireTime) return write(setNextFireTime(view, own - view.clockSkewMs));
  if (now < fireTime + grace) return waitUntil(fireTime + grace);

  const unmet = firstUnmetTick(job, view, schedule);
  return unmet > fireTime ? write(setNextFireTime(view, unmet - view.clockSkewMs)) : undefined;
}

/** Decides what to do when the tick at the stored fire time is overdue. The first rule that applies wins. */
function decideOnOverdueTimer(job: Job, view: RecordView, timer: TimerState): WatchStep {
  const { schedule, now, period, grace, fireTime } = timer;
  const due = schedule.lastBetween(fireTime, now - grace) ?? fireTime;
  const previous = lastTickOfTimer(view) ?? fireTime - period;
  const overdue = { ...timer, tick: { due, calledAt: due, schedule }, previous };

  return (
    catchUpOnce(job, overdue) ??
    recordOutage(job, view, overdue) ??
    postponeForOwnTimer(view, overdue) ??
    reportMiss(job, view, overdue)
  );
}

/** Calls an interval job for its overdue tick if `catchUp` allows it, so that the runs stay evenly spaced. */
function catchUpOnce(job: Job, { tick, now, catchesUpAt, lastCatchUpAt }: OverdueTimer): WatchStep | undefined {
  // Try each tick only once. Another decorator on the job's method may skip the call. The tick would then stay overdue,
  // and this replica would call the job in a loop.
  const shouldCatchUp = lastCatchUpAt < tick.due && Math.max(now, catchesUpAt) < tick.due + job.catchUp;
  if (!shouldCatchUp) return undefined;

  if (now < catchesUpAt) return waitUntil(catchesUpAt);
  return { kind: 'call', tick: { ...tick, calledAt: now, isCatchUp: true } };
}

/** Brings the record up to date after a Redis outage during which this replica's interval fired. */
function recordOutage(job: Job, view: RecordView, { tick, now, previous }: OverdueTimer): WatchStep | undefined {
  // With `onBackendError: 'run'`, the job kept running during the outage. Move the next fire time past those runs.
  if (job.runsWithoutRedis) {
    const unreported = firstUnreportedTick(job, view, tick.schedule);
    return unreported > now ? write(setNextFireTime(view, unreported - view.clockSkewMs)) : undefined;
  }

  // During the outage, this replica could only report a missed tick locally. If it did, record that miss in Redis too,
  // once the tick's `catchUp` window has ended.
  const isReportedHere = (view.reportedHere?.to ?? -Infinity) >= previous + job.minHold;
  if (!isReportedHere) return undefined;

  const recordsAt = tick.due + job.catchUp;
  return now < recordsAt ? waitUntil(recordsAt) : write(missOpenTicks(job, view, tick));
}

/**
 * Gives this replica's own interval time to fire before an overdue tick counts as missed. If the replica was already up
 * when the tick was due, its interval fires at most one period later. So the next fire time is postponed to two periods
 * after the previous tick, and no further.
 */
function postponeForOwnTimer(view: RecordView, overdue: OverdueTimer): WatchStep | undefined {
  const { now, startedAt, period, fireTime, previous } = overdue;
  const latest = previous + 2 * period;
  return startedAt <= fireTime && now < latest ? write(postponeTimer(view, previous, latest)) : undefined;
}

/**
 * Records an interval job's overdue ticks as missed, after a delay. On a replica that has been up longer, the interval
 * may be about to fire. The delay gives that replica time to postpone the next fire time instead.
 */
function reportMiss(job: Job, view: RecordView, { tick, now, catchesUpAt, grace, fireTime }: OverdueTimer): WatchStep {
  const reportsAt = Math.max(catchesUpAt, tick.due + job.catchUp, fireTime + 2 * grace);
  return now < reportsAt ? waitUntil(reportsAt) : write(missTicks(job, view, fireTime, tick));
}

/**
 * Returns what this replica would store as the next fire time of an interval job. Normally that is one period after the
 * last call in the record. If the record has no call, this replica's own last call is used.
 */
function ownTickOfTimer(job: Job, view: RecordView, state: WatchState): number {
  const { schedule, now, firedAt } = state;
  const { watermark, calledAt = watermark } = view.record;

  // This replica may have missed a tick during a Redis outage. If no other replica has recorded a tick in its place,
  // the missed tick is still the next one to handle.
  const missed = tickMissedHere(job, view, state);
  if (missed !== undefined && isAPeriodAfterLastTick(job, view, schedule, missed)) return missed;

  // The next tick is due one period after the last call. If that time has passed, use one period from now, because this
  // replica's interval will have fired by then.
  const afterLastCall = tickAfter(job, schedule, calledAt === undefined ? firedAt : calledAt + view.clockSkewMs);
  return afterLastCall > now ? afterLastCall : tickAfter(job, schedule, now);
}

/** True if `time` is at least one period after the interval job's last tick. */
function isAPeriodAfterLastTick(job: Job, view: RecordView, schedule: KnownSchedule, time: number): boolean {
  const lastTick = lastTickOfTimer(view);
  if (lastTick === undefined) return true;

  // If the last tick was missed, the last recorded call may be earlier or later than that tick. Count the period from
  // whichever is later.
  const { calledAt = lastTick } = view.record;
  return time >= tickAfter(job, schedule, Math.max(lastTick, calledAt + view.clockSkewMs));
}

/**
 * If this replica's last call missed its tick because Redis was unavailable, returns that tick.
 *
 * Always `undefined` for a job with a single date. Another replica may have run and removed that job, and storing the
 * missed tick would recreate its record.
 */
function tickMissedHere(
  job: Job,
  { reportedHere }: RecordView,
  { schedule, openTick }: WatchState,
): number | undefined {
  const isMissed = !job.runsWithoutRedis && reportedHere?.to === openTick;
  return isMissed && schedule.isOneDate !== true ? openTick : undefined;
}

function waitUntil(until: number): WatchStep {
  return { kind: 'wait', until };
}

function write(recordUpdate: RecordUpdate): WatchStep {
  return { kind: 'write', recordUpdate };
}
