// What a replica does if the record does not plan its next tick, or the planned tick does not begin.
// These are pure functions.
import { MIN_TOLERANCE_MS, toleranceOf, type Job, type KnownSchedule, type Tick } from './job.js';
import {
  dropNextFireTime,
  firstUnmetTick,
  firstUnreportedTick,
  isOpen,
  lastTickOfTimer,
  missOpenTicks,
  missTicks,
  nextOpenTick,
  nextFireTimeOf,
  localNextFireTime,
  setNextFireTime,
  postponeTimer,
  tickAfter,
  type RecordUpdate,
  type RecordView,
} from './record-rules.js';

/** How late a tick is before the replicas step in. It is enough for a scheduler, and the tick is not overdue yet. */
const GRACE_MS = MIN_TOLERANCE_MS;

/** A tick that is made up for begins after the grace. So with `catchUp`, that is at most this share of the period. */
const RHYTHM_SHARE = 0.1;

/** Times are by the clock of this replica. */
export interface WatchState {
  readonly schedule: KnownSchedule;
  readonly now: number;
  readonly startedAt: number;
  /** Before this time, the process may still be a script that is about to end. */
  readonly catchesUpAt: number;
  /** When its scheduler last called the job, or else `startedAt`. */
  readonly firedAt: number;
  /** When this replica last called the job for a tick that its timer did not have. */
  readonly lastCatchUpAt: number;
  /** The last tick for which the job was called here, until the plan has been seen to move past it. */
  readonly openTick: number | undefined;
  /** The record's `next` that this replica has replaced at its start. */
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

  // In a deploy, an old replica may put its tick back, and then stop. That tick must neither stay nor become overdue.
  const timeLeft = replacedFireTime + GRACE_MS - (isTimer ? now - view.clockSkewMs : Math.max(now, view.redisNow));
  if (timeLeft <= 0) return step;

  const unmet = view.record.next === replacedFireTime ? firstUnmetTick(job, view, schedule) : -Infinity;
  const isOfOldSchedule = unmet > localNextFireTime(view, schedule);
  if (isOfOldSchedule) return write(setNextFireTime(view, isTimer ? unmet - view.clockSkewMs : unmet));
  return waitUntil(Math.min(step.until, now + timeLeft));
}

/**
 * The plan is the earliest tick of any replica, because none can tell which schedule is the new one. So a tick of another
 * schedule stays until it has passed.
 */
function decideForCalendar(job: Job, view: RecordView, state: WatchState): WatchStep {
  const { schedule, now, startedAt, catchesUpAt } = state;
  const fireTime = nextFireTimeOf(view.record);

  // With `onBackendError: 'run'`, this replica may have run the planned tick while Redis did not work.
  if (job.runsWithoutRedis && view.record.next !== undefined) {
    const next = firstUnreportedTick(job, view, schedule);
    if (next > firstUnmetTick(job, view, schedule)) return write(setNextFireTime(view, next));
  }

  const own = ownTickOfCalendar(job, view, state);
  if (own < fireTime) return write(setNextFireTime(view, own));

  // The clock of this replica may be behind that of the operator.
  const timeLeft = fireTime + GRACE_MS - Math.max(now, view.redisNow);
  if (timeLeft > 0) return waitUntil(now + timeLeft);

  const unmet = firstUnmetTick(job, view, schedule);
  if (unmet <= fireTime) return decideOnOverdueTick(job, view, unmet, state);
  if (startedAt <= fireTime) return write(setNextFireTime(view, unmet));

  // An app may set its real pattern just after the start, and then has to make up for the tick.
  const isStarting = now < catchesUpAt && catchesUpAt < Infinity;
  return isStarting ? waitUntil(catchesUpAt) : write(dropNextFireTime(view, unmet));
}

/** A tick that has passed may have run before Redis lost the record. It only counts if this replica has missed it. */
function ownTickOfCalendar(job: Job, view: RecordView, state: WatchState): number {
  const { schedule, now, firedAt } = state;
  const { record } = view;

  const missed = tickMissedHere(job, view, state);
  const isStillUnmet = missed !== undefined && isOpen(record, missed) && schedule.nextAfter(missed - 1) === missed;
  if (isStillUnmet) return missed;

  // Performance: a search from a new time takes `cron` milliseconds. So all polls between two ticks start from one time.
  const afterLastCall = nextOpenTick(record, schedule, firedAt);
  const present = Math.max(now, view.redisNow);
  return afterLastCall > present ? afterLastCall : nextOpenTick(record, schedule, present);
}

/** A tick for which the job was not called here is left to the scheduler, or to `decideAtStartup()`. */
function decideOnOverdueTick(job: Job, view: RecordView, unmet: number, state: WatchState): WatchStep {
  const { schedule, now, openTick = -Infinity } = state;
  const due = openTick < unmet ? undefined : schedule.lastBetween(unmet, openTick);
  if (due === undefined) return waitUntil(Infinity);

  // A miss is final. So it waits until no replica may run the tick any more.
  const timeLeft = due + Math.max(toleranceOf(job), job.catchUp) + GRACE_MS - Math.min(now, view.redisNow);
  if (timeLeft > 0) return waitUntil(now + Math.max(timeLeft, GRACE_MS));
  return write(missOpenTicks(job, view, { due, calledAt: due, schedule }));
}

/** Each replica counts from its own start. If the one that ran last is gone, the others fire up to a period late. */
function decideForTimer(job: Job, view: RecordView, state: WatchState): WatchStep {
  const { schedule, now, startedAt, catchesUpAt, lastCatchUpAt } = state;
  const { clockSkewMs } = view;
  const period = tickAfter(job, schedule, now) - now;
  const grace = job.catchUp > 0 ? Math.min(GRACE_MS, Math.ceil(RHYTHM_SHARE * period)) : GRACE_MS;
  // Any replica may run a tick now, and plan the next one a period later.
  const wait = (until: number): WatchStep => waitUntil(Math.min(until, now + period + grace));

  // 1. Wait for the planned tick. It may be missing, or may have been planned with a longer or a shorter period.
  const fireTime = localNextFireTime(view, schedule);
  const own = ownTickOfTimer(job, view, state);
  if (own + GRACE_MS < fireTime) return write(setNextFireTime(view, own - clockSkewMs));
  if (now < fireTime + grace) return wait(fireTime + grace);

  const unmet = firstUnmetTick(job, view, schedule);
  if (unmet > fireTime) return write(setNextFireTime(view, unmet - clockSkewMs));

  // 2. With `catchUp`, keep the rhythm. A decorator may skip the call, so each tick gets only one.
  const due = schedule.lastBetween(unmet, now - grace) ?? unmet;
  const shouldCatchUp = lastCatchUpAt < due && Math.max(now, catchesUpAt) < due + job.catchUp;
  if (shouldCatchUp && now < catchesUpAt) return wait(catchesUpAt);
  if (shouldCatchUp) return { kind: 'call', tick: { due, calledAt: now, schedule, isCatchUp: true } };

  // 3. This replica was called for the tick while Redis did not work. It has run it anyway, or has reported the miss.
  const unreported = firstUnreportedTick(job, view, schedule);
  if (job.runsWithoutRedis && unreported > now) return write(setNextFireTime(view, unreported - clockSkewMs));

  const last = { due, calledAt: due, schedule };
  const previous = lastTickOfTimer(view) ?? fireTime - period;
  if (!job.runsWithoutRedis && (view.reportedHere?.to ?? -Infinity) >= previous + job.minHold) {
    return now < due + job.catchUp ? wait(due + job.catchUp) : write(missOpenTicks(job, view, last));
  }

  // 4. The timer of a replica that was up at the tick fires within a period. So the tick gets one more period.
  const latest = previous + 2 * period;
  if (startedAt <= fireTime && now < latest) return write(postponeTimer(view, previous, latest));

  // 5. Report the miss. A replica that has started since the tick first lets the others take step 4.
  const reportsAt = Math.max(catchesUpAt, due + job.catchUp, fireTime + 2 * grace);
  return now < reportsAt ? wait(reportsAt) : write(missTicks(job, view, unmet, last));
}

/**
 * The tick that this replica has missed, if the record still owes it. Otherwise a period after the last call, which is the
 * last one here if the record has none.
 */
function ownTickOfTimer(job: Job, view: RecordView, state: WatchState): number {
  const { schedule, now, firedAt } = state;
  const { watermark, calledAt = watermark } = view.record;

  const missed = tickMissedHere(job, view, state);
  if (missed !== undefined && isAPeriodAfterLastTick(job, view, schedule, missed)) return missed;

  // If that time has passed, the timer of this replica fires within a period.
  const afterLastCall = tickAfter(job, schedule, calledAt === undefined ? firedAt : calledAt + view.clockSkewMs);
  return afterLastCall > now ? afterLastCall : tickAfter(job, schedule, now);
}

/** A missed tick may be earlier or later than the record's last call, so the period counts from the later of the two. */
function isAPeriodAfterLastTick(job: Job, view: RecordView, schedule: KnownSchedule, time: number): boolean {
  const lastTick = lastTickOfTimer(view);
  if (lastTick === undefined) return true;

  const { calledAt = lastTick } = view.record;
  return time >= tickAfter(job, schedule, Math.max(lastTick, calledAt + view.clockSkewMs));
}

/**
 * The open tick, if this replica has reported it as missed because Redis did not work. A job for one date does not count,
 * because it may have run elsewhere and deleted its own record.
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
