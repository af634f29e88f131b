// What a replica does if the tick that the record has planned does not begin. These are pure functions.
import { MIN_TOLERANCE_MS, type Job, type KnownSchedule, type Tick } from './job.js';
import {
  dropPlannedTick,
  firstOwedTick,
  firstUnreportedTick,
  lastTickOfTimer,
  missTicks,
  plannedTick,
  planNextTick,
  postponeTimer,
  tickAfter,
  type Entry,
  type View,
} from './record-rules.js';

/** How late a tick is before the replicas step in. It is enough for a scheduler, and the tick is not overdue yet. */
const GRACE_MS = MIN_TOLERANCE_MS;

/** A tick that is made up for begins after the grace. So with `catchUp`, that is at most this share of the period. */
const RHYTHM_SHARE = 0.1;

/** Times are by the clock of this replica. */
export interface PlanState {
  readonly schedule: KnownSchedule;
  readonly now: number;
  readonly startedAt: number;
  /** Before this time, the process may still be a script that is about to end. */
  readonly catchesUpAt: number;
  /** When this replica last called the job for a tick that its timer did not have. */
  readonly madeUpAt: number;
}

export type PlanStep =
  | { readonly kind: 'call'; readonly tick: Tick }
  | { readonly kind: 'write'; readonly entry: Entry }
  | { readonly kind: 'wait'; readonly until: number };

export function decideOnPlan(job: Job, view: View, state: PlanState): PlanStep {
  const { schedule } = state;

  // With `onBackendError: 'run'`, this replica may have run the planned tick while Redis did not work.
  if (job.runsWithoutRedis && view.record.next !== undefined) {
    const next = firstUnreportedTick(job, view, schedule);
    const skewMs = schedule.kind === 'timer' ? view.clockSkewMs : 0;
    if (next > firstOwedTick(job, view, schedule)) return write(planNextTick(view, next - skewMs));
  }

  return schedule.kind === 'timer' ? decideForTimer(job, view, state) : decideForCalendar(job, view, state);
}

/**
 * A tick of another schedule stays in the plan until it has passed, because that schedule may be the new one. A tick of
 * this replica's own schedule is left to its scheduler, or to `decideAtStart()`.
 */
function decideForCalendar(job: Job, view: View, { schedule, now, startedAt, catchesUpAt }: PlanState): PlanStep {
  const planned = plannedTick(view.record);
  // The clock of this replica may be behind that of the operator.
  const timeLeft = planned + GRACE_MS - Math.max(now, view.redisNow);
  if (timeLeft > 0) return waitUntil(now + timeLeft);

  const owed = firstOwedTick(job, view, schedule);
  if (owed <= planned) return waitUntil(Infinity);
  if (startedAt <= planned) return write(planNextTick(view, owed));

  // An app may set its real pattern just after the start, and then has to make up for the tick.
  const isStarting = now < catchesUpAt && catchesUpAt < Infinity;
  return isStarting ? waitUntil(catchesUpAt) : write(dropPlannedTick(view, owed));
}

/** Each replica counts from its own start. If the one that ran last is gone, the others fire up to a period late. */
function decideForTimer(job: Job, view: View, state: PlanState): PlanStep {
  const { schedule, now, startedAt, catchesUpAt, madeUpAt } = state;
  const { record, clockSkewMs } = view;
  const period = tickAfter(job, schedule, now) - now;
  const grace = job.catchUp > 0 ? Math.min(GRACE_MS, Math.ceil(RHYTHM_SHARE * period)) : GRACE_MS;
  // Any replica may run a tick now, and plan the next one a period later.
  const wait = (until: number): PlanStep => waitUntil(Math.min(until, now + period + grace));

  // 1. Wait for the planned tick. If it was planned with a shorter period, this replica owes no tick yet.
  const planned = (record.next ?? Infinity) + clockSkewMs;
  if (now < planned + grace) return wait(planned + grace);

  const owed = firstOwedTick(job, view, schedule);
  if (owed > planned) return write(planNextTick(view, owed - clockSkewMs));

  // 2. With `catchUp`, keep the rhythm. A decorator may skip the call, so each tick gets only one.
  const due = schedule.lastBetween(owed, now - grace) ?? owed;
  const makesUp = madeUpAt < due && Math.max(now, catchesUpAt) < due + job.catchUp;
  if (makesUp && now < catchesUpAt) return wait(catchesUpAt);
  if (makesUp) return { kind: 'call', tick: { due, calledAt: now, schedule, isMadeUp: true } };

  // 3. This replica was called for the tick, and has reported that Redis did not work. The job stays overdue.
  const previous = lastTickOfTimer(view) ?? planned - period;
  if ((view.reportedHere?.to ?? -Infinity) >= previous + job.minHold) return wait(Infinity);

  // 4. The timer of a replica that was up at the tick fires within a period. So the tick gets one more period.
  const latest = previous + 2 * period;
  if (startedAt <= planned && now < latest) return write(postponeTimer(view, previous, latest));

  // 5. Report the miss. A replica that has started since the tick first lets the others take step 4.
  const reportsAt = Math.max(catchesUpAt, due + job.catchUp, planned + 2 * grace);
  return now < reportsAt ? wait(reportsAt) : write(missTicks(job, view, owed, { due, calledAt: due, schedule }));
}

function waitUntil(until: number): PlanStep {
  return { kind: 'wait', until };
}

function write(entry: Entry): PlanStep {
  return { kind: 'write', entry };
}
