// What a replica does about a job from its start until its scheduler first calls the job. These are pure functions.
import { repeatableUntil } from './decide.js';
import { PREVIOUS_RUN_WAIT_MS, toleranceOf, type Job, type KnownSchedule, type Tick } from './job.js';
import {
  firstOwedTick,
  missTicks,
  nextOpenTick,
  plannedTick,
  planNextTick,
  tickAfter,
  type Entry,
  type View,
} from './record-rules.js';

/** Times are by the clock of this replica. */
export interface StartState {
  readonly schedule: KnownSchedule;
  readonly now: number;
  /** Before this time, the process may still be a script that is about to end. */
  readonly catchesUpAt: number;
}

export type StartStep =
  | { readonly kind: 'call'; readonly tick: Tick }
  | { readonly kind: 'write'; readonly entry: Entry }
  | { readonly kind: 'wait'; readonly until: number }
  /** Wait for the lock of the job. If the run has not ended by then, it has crashed. */
  | { readonly kind: 'wait for the run' }
  | { readonly kind: 'nothing' };

export function decideAtStart(job: Job, view: View, { schedule, now, catchesUpAt }: StartState): StartStep {
  const { record } = view;
  const call = (due: number): StartStep => ({ kind: 'call', tick: { due, calledAt: now, schedule, isMadeUp: true } });

  const firstOwed = firstOwedTick(job, view, schedule);
  const latestOwed = firstOwed <= now ? schedule.lastBetween(firstOwed, now) : undefined;
  const isOverdue = firstOwed <= now || (schedule.kind === 'calendar' && plannedTick(record) <= now);

  // 1. The record has to know the next tick. Otherwise, no replica could tell later that it was missed.
  const next = isOverdue ? undefined : nextTickOf(job, view, schedule, now);
  const needsPlan = next !== undefined && next !== (record.next ?? Infinity);
  if (needsPlan) return { kind: 'write', entry: planNextTick(view, next) };
  if (catchesUpAt === Infinity) return { kind: 'nothing' };
  if (now < catchesUpAt) return { kind: 'wait', until: catchesUpAt };

  // 2. Make up for the latest tick: one that is owed, or one whose run may not finish. A timer can owe a tick at any
  // time, so `decideOnPlan()` deals with that.
  const missed = schedule.kind === 'calendar' ? latestOwed : undefined;
  if (missed !== undefined && now - missed < job.catchUp) return call(missed);
  const mayRepeat = latestOwed === undefined && now < repeatableUntil(job, view, schedule);
  if (mayRepeat && record.mark !== undefined) return call(record.mark);

  // 3. Report what cannot be made up for.
  if (record.run?.state === 'running') return { kind: 'wait for the run' };
  if (missed === undefined) return { kind: 'nothing' };

  // A miss is final. So it waits for replicas that may still run the tick, because their clocks are behind.
  const timeLeft = missed + toleranceOf(job) - Math.min(now, view.redisNow);
  if (timeLeft > 0) return { kind: 'wait', until: now + Math.max(timeLeft, PREVIOUS_RUN_WAIT_MS) };
  return { kind: 'write', entry: missTicks(job, view, firstOwed, { due: missed, calledAt: missed, schedule }) };
}

/** What the record's `next` should be by the present schedule, if no tick is overdue. */
function nextTickOf(job: Job, { record, redisNow }: View, schedule: KnownSchedule, now: number): number {
  const { mark = -Infinity, calledAt = mark, next = Infinity } = record;
  if (schedule.kind === 'calendar') return nextOpenTick(record, schedule, Math.min(now, next - 1));

  // The period may have changed. The next tick is at least a period after the last one, and at most a period from now.
  const earliest = calledAt <= redisNow ? tickAfter(job, schedule, calledAt) : -Infinity;
  const latest = tickAfter(job, schedule, redisNow);
  return Math.min(Math.max(next, earliest), latest);
}
