// What a replica does about a job from its start until its scheduler first calls the job. These are pure functions.
import { repeatableUntil } from './decide.js';
import { PREVIOUS_RUN_WAIT_MS, toleranceOf, type Job, type KnownSchedule, type Tick } from './job.js';
import {
  firstUnmetTick,
  missTicks,
  nextOpenTick,
  nextFireTimeOf,
  setNextFireTime,
  tickAfter,
  type RecordUpdate,
  type RecordView,
} from './record-rules.js';

/** Times are by the clock of this replica. */
export interface StartupState {
  readonly schedule: KnownSchedule;
  readonly now: number;
  /** Before this time, the process may still be a script that is about to end. */
  readonly catchesUpAt: number;
}

export type StartupStep =
  | { readonly kind: 'call'; readonly tick: Tick }
  | { readonly kind: 'write'; readonly recordUpdate: RecordUpdate }
  | { readonly kind: 'wait'; readonly until: number }
  /** Wait for the lock of the job. If the run has not ended by then, it has crashed. */
  | { readonly kind: 'wait for the run' }
  | { readonly kind: 'nothing' };

export function decideAtStartup(job: Job, view: RecordView, { schedule, now, catchesUpAt }: StartupState): StartupStep {
  const { record } = view;
  const call = (due: number): StartupStep => ({
    kind: 'call',
    tick: { due, calledAt: now, schedule, isCatchUp: true },
  });

  const firstUnmet = firstUnmetTick(job, view, schedule);
  const latestUnmet = firstUnmet <= now ? schedule.lastBetween(firstUnmet, now) : undefined;
  const isOverdue = firstUnmet <= now || (schedule.kind === 'calendar' && nextFireTimeOf(record) <= now);

  // 1. The record has to know the next tick. Otherwise, no replica could tell later that it was missed.
  const next = isOverdue ? undefined : nextTickOf(job, view, schedule, now);
  const needsFireTime = next !== undefined && next !== (record.next ?? Infinity);
  if (needsFireTime) return { kind: 'write', recordUpdate: setNextFireTime(view, next) };
  if (catchesUpAt === Infinity) return { kind: 'nothing' };
  if (now < catchesUpAt) return { kind: 'wait', until: catchesUpAt };

  // 2. Make up for the latest tick: one that is owed, or one whose run may not finish. A timer can owe a tick at any
  // time, so `decideBetweenTicks()` deals with that.
  const missed = schedule.kind === 'calendar' ? latestUnmet : undefined;
  if (missed !== undefined && now - missed < job.catchUp) return call(missed);
  const mayRepeat = latestUnmet === undefined && now < repeatableUntil(job, view, schedule);
  if (mayRepeat && record.watermark !== undefined) return call(record.watermark);

  // 3. Report what cannot be made up for.
  if (record.run?.state === 'running') return { kind: 'wait for the run' };
  if (missed === undefined) return { kind: 'nothing' };

  // A miss is final. So it waits for replicas that may still run the tick, because their clocks are behind.
  const timeLeft = missed + toleranceOf(job) - Math.min(now, view.redisNow);
  if (timeLeft > 0) return { kind: 'wait', until: now + Math.max(timeLeft, PREVIOUS_RUN_WAIT_MS) };
  return { kind: 'write', recordUpdate: missTicks(job, view, firstUnmet, { due: missed, calledAt: missed, schedule }) };
}

/** What the record's `next` should be by the present schedule, if no tick is overdue. */
function nextTickOf(job: Job, { record, redisNow }: RecordView, schedule: KnownSchedule, now: number): number {
  const { watermark = -Infinity, calledAt = watermark, next = Infinity } = record;
  if (schedule.kind === 'calendar') return nextOpenTick(record, schedule, Math.min(now, next - 1));

  // The period may have changed. The next tick is at least a period after the last one, and at most a period from now.
  const earliest = calledAt <= redisNow ? tickAfter(job, schedule, calledAt) : -Infinity;
  const latest = tickAfter(job, schedule, redisNow);
  return Math.min(Math.max(next, earliest), latest);
}
