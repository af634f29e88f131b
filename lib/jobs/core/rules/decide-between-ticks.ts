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
 * How long after the next fire time the replicas step in if the tick has not started. That is long enough for a normal
 * scheduler delay, but ends before operators see the job as overdue.
 */
const GRACE_MS = MIN_TOLERANCE_MS;

/**
 * For an interval with `catchUp`, the grace time is capped at this share of the period. A catch-up run only starts
 * after the grace time, so the full `GRACE_MS` would stretch a short interval too much.
 */
const RHYTHM_SHARE = 0.1;

/** The inputs of `decideBetweenTicks()` besides the record. Times are on this replica's clock. */
export interface WatchState {
  readonly schedule: KnownSchedule;
  readonly now: number;
  /** When this replica began to watch the job, usually at startup. */
  readonly startedAt: number;
  /** When `catchUpDelay` ends. Catching up waits until then, in case this process is only a short-lived script. */
  readonly catchesUpAt: number;
  /** When this replica's scheduler last called the job. Equal to `startedAt` before the first call. */
  readonly firedAt: number;
  /** When this replica last called the job to catch up on a tick, without its scheduler having fired. */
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

  // At startup, this replica may have overwritten a next fire time from the old schedule. In a rolling deploy, an old
  // replica may write that time back and then exit, which would leave the job looking overdue. So until just after that
  // time, keep checking the record, and overwrite the old time again if it is back.
  const timeLeft = replacedFireTime + GRACE_MS - (isTimer ? now - view.clockSkewMs : Math.max(now, view.redisNow));
  if (timeLeft <= 0) return step;

  const unmet = view.record.next === replacedFireTime ? firstUnmetTick(job, view, schedule) : -Infinity;
  const isOfOldSchedule = unmet > localNextFireTime(view, schedule);
  if (isOfOldSchedule) return write(setNextFireTime(view, isTimer ? unmet - view.clockSkewMs : unmet));
  return waitUntil(Math.min(step.until, now + timeLeft));
}

/**
 * Decides the next step for a cron or date job. During a deploy, replicas may have different schedules, and none can
 * tell which is newer. So the next fire time is the earliest tick of any replica: a time from another schedule may be
 * replaced by an earlier one, but otherwise stays until it has passed.
 */
function decideForCalendar(job: Job, view: RecordView, state: WatchState): WatchStep {
  const { schedule, now, startedAt, catchesUpAt } = state;
  const fireTime = nextFireTimeOf(view.record);

  // With `onBackendError: 'run'`, this replica may have run ticks during a Redis outage without recording them. Move
  // the next fire time past those ticks, so that they do not look missed.
  if (job.runsWithoutRedis && view.record.next !== undefined) {
    const next = firstUnreportedTick(job, view, schedule);
    if (next > firstUnmetTick(job, view, schedule)) return write(setNextFireTime(view, next));
  }

  const own = ownTickOfCalendar(job, view, state);
  if (own < fireTime) return write(setNextFireTime(view, own));

  // Give the tick time to start. Use the later of the two clocks: if this replica's clock is behind, an operator would
  // otherwise see the job as overdue before the replica steps in.
  const timeLeft = fireTime + GRACE_MS - Math.max(now, view.redisNow);
  if (timeLeft > 0) return waitUntil(now + timeLeft);

  const unmet = firstUnmetTick(job, view, schedule);
  if (unmet <= fireTime) return decideOnOverdueTick(job, view, unmet, state);
  if (startedAt <= fireTime) return write(setNextFireTime(view, unmet));

  // The stored tick passed before this replica's startup, and is not in its schedule. Wait for `catchUpDelay` before
  // dropping it: the app may set its real cron pattern just after startup, and then has to catch up on the tick.
  const isStarting = now < catchesUpAt && catchesUpAt < Infinity;
  return isStarting ? waitUntil(catchesUpAt) : write(dropNextFireTime(view, unmet));
}

/**
 * Returns the next fire time that this replica proposes, normally its next future tick. A past tick is only proposed if
 * this replica missed it in an outage. Any other past tick may have run before Redis lost the record.
 */
function ownTickOfCalendar(job: Job, view: RecordView, state: WatchState): number {
  const { schedule, now, firedAt } = state;
  const { record } = view;

  const missed = tickMissedHere(job, view, state);
  const isStillUnmet = missed !== undefined && isOpen(record, missed) && schedule.nextAfter(missed - 1) === missed;
  if (isStillUnmet) return missed;

  // Performance: `cron` needs milliseconds to find the tick after a time that it has not searched from before. So
  // search from the last call first: unlike `now`, that time stays the same for all polls between two ticks.
  const afterLastCall = nextOpenTick(record, schedule, firedAt);
  const present = Math.max(now, view.redisNow);
  return afterLastCall > present ? afterLastCall : nextOpenTick(record, schedule, present);
}

/**
 * Records an overdue tick as missed, but only if this replica has already called the job for it. Any other overdue tick
 * is left to the scheduler, which may still fire, or to `decideAtStartup()`.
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
  // Check again within about one period: another replica may run a tick right now, making the next one due by then.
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
 * Waits for the stored next fire time, or corrects it if it is missing or was calculated with another period. Returns
 * `undefined` if that time is correct and its tick is overdue.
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

/**
 * With `catchUp`, calls the job for an overdue tick to keep the interval regular. It does so only once per tick:
 * another decorator on the method may skip the call, which leaves the tick overdue and would cause a loop.
 */
function catchUpOnce(job: Job, { tick, now, catchesUpAt, lastCatchUpAt }: OverdueTimer): WatchStep | undefined {
  const shouldCatchUp = lastCatchUpAt < tick.due && Math.max(now, catchesUpAt) < tick.due + job.catchUp;
  if (!shouldCatchUp) return undefined;

  if (now < catchesUpAt) return waitUntil(catchesUpAt);
  return { kind: 'call', tick: { ...tick, calledAt: now, isCatchUp: true } };
}

/**
 * Updates the record if this replica's timer fired for the tick while Redis was unavailable. If the job ran anyway, the
 * next fire time moves on. If the miss was only reported locally, it is recorded once `catchUp` has run out.
 */
function recordOutage(job: Job, view: RecordView, { tick, now, previous }: OverdueTimer): WatchStep | undefined {
  if (job.runsWithoutRedis) {
    const unreported = firstUnreportedTick(job, view, tick.schedule);
    return unreported > now ? write(setNextFireTime(view, unreported - view.clockSkewMs)) : undefined;
  }

  const isReportedHere = (view.reportedHere?.to ?? -Infinity) >= previous + job.minHold;
  if (!isReportedHere) return undefined;

  const recordsAt = tick.due + job.catchUp;
  return now < recordsAt ? waitUntil(recordsAt) : write(missOpenTicks(job, view, tick));
}

/**
 * Postpones an overdue tick if this replica was already up at the fire time, because its own timer will then fire
 * within one period. The limit is two periods after the previous tick.
 */
function postponeForOwnTimer(view: RecordView, overdue: OverdueTimer): WatchStep | undefined {
  const { now, startedAt, period, fireTime, previous } = overdue;
  const latest = previous + 2 * period;
  return startedAt <= fireTime && now < latest ? write(postponeTimer(view, previous, latest)) : undefined;
}

/** Records the overdue ticks as missed. It first waits, so that a replica that has been up longer can postpone them. */
function reportMiss(job: Job, view: RecordView, { tick, now, catchesUpAt, grace, fireTime }: OverdueTimer): WatchStep {
  const reportsAt = Math.max(catchesUpAt, tick.due + job.catchUp, fireTime + 2 * grace);
  return now < reportsAt ? waitUntil(reportsAt) : write(missTicks(job, view, fireTime, tick));
}

/**
 * Returns the next fire time that this replica proposes for an interval. That is the tick it missed in an outage, if
 * the record shows no tick in its place. Otherwise it is one period after the last recorded call, or after this
 * replica's own last call if none is recorded.
 */
function ownTickOfTimer(job: Job, view: RecordView, state: WatchState): number {
  const { schedule, now, firedAt } = state;
  const { watermark, calledAt = watermark } = view.record;

  const missed = tickMissedHere(job, view, state);
  if (missed !== undefined && isAPeriodAfterLastTick(job, view, schedule, missed)) return missed;

  // If the last call was over a period ago, use one period from now. This replica's timer will have fired by then.
  const afterLastCall = tickAfter(job, schedule, calledAt === undefined ? firedAt : calledAt + view.clockSkewMs);
  return afterLastCall > now ? afterLastCall : tickAfter(job, schedule, now);
}

/**
 * True if `time` is at least one period after both the interval's last tick and its last recorded call. The two differ
 * if that tick was missed, and either may be the later one.
 */
function isAPeriodAfterLastTick(job: Job, view: RecordView, schedule: KnownSchedule, time: number): boolean {
  const lastTick = lastTickOfTimer(view);
  if (lastTick === undefined) return true;

  const { calledAt = lastTick } = view.record;
  return time >= tickAfter(job, schedule, Math.max(lastTick, calledAt + view.clockSkewMs));
}

/**
 * Returns the tick of this replica's last call, if it was reported as missed because Redis was unavailable. Single-date
 * jobs are excluded: another replica may have run the job and removed it, and its record must not be recreated.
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
