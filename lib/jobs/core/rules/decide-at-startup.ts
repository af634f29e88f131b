// Pure functions that decide what a replica does for a job between its startup and its scheduler's first call: set the
// next fire time, then catch up on or report the ticks that passed while no replica was up.
import { repeatableUntil } from './decide.js';
import { PREVIOUS_RUN_WAIT_MS, toleranceOf, type Job, type KnownSchedule, type Tick } from './job.js';
import type { RecordUpdate } from './record-update.js';
import { firstUnmetTick, nextFireTimeOf, nextOpenTick, tickAfter, type RecordView } from './record-view.js';
import { missTicks, setNextFireTime } from './tick-updates.js';

/** The inputs of `decideAtStartup()` besides the record. Times are on this replica's clock. */
export interface StartupState {
  readonly schedule: KnownSchedule;
  readonly now: number;
  /** The time at which `catchUpDelay` ends. The delay keeps short-lived scripts from running missed ticks. */
  readonly catchesUpAt: number;
}

export type StartupStep =
  | { readonly kind: 'call'; readonly tick: Tick }
  | { readonly kind: 'write'; readonly recordUpdate: RecordUpdate }
  | { readonly kind: 'wait'; readonly until: number }
  /** The record shows a run in progress. Acquire the job lock: if the run still has no outcome then, it crashed. */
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

  // 1. Store the next fire time in the record. Without it, no replica could tell later that the tick was missed.
  const next = isOverdue ? undefined : nextTickOf(job, view, schedule, now);
  const needsFireTime = next !== undefined && next !== (record.next ?? Infinity);
  if (needsFireTime) return { kind: 'write', recordUpdate: setNextFireTime(view, next) };
  if (catchesUpAt === Infinity) return { kind: 'nothing' };
  if (now < catchesUpAt) return { kind: 'wait', until: catchesUpAt };

  // 2. Catch up on the latest tick if it never started, or if its run may need repeating. An interval job can miss a
  // tick even while replicas are up, so `decideBetweenTicks()` handles its missed ticks instead.
  const missed = schedule.kind === 'calendar' ? latestUnmet : undefined;
  if (missed !== undefined && now - missed < job.catchUp) return call(missed);
  const mayRepeat = latestUnmet === undefined && now < repeatableUntil(job, view, schedule);
  if (mayRepeat && record.watermark !== undefined) return call(record.watermark);

  // 3. Report what cannot be caught up on: a crashed run first, then missed ticks.
  if (record.run?.state === 'running') return { kind: 'wait for the run' };
  if (missed === undefined) return { kind: 'nothing' };

  // A replica whose clock is behind may still run the tick, and a recorded miss cannot be undone. So first wait until
  // the tick is older than the allowed clock difference.
  const timeLeft = missed + toleranceOf(job) - Math.min(now, view.redisNow);
  if (timeLeft > 0) return { kind: 'wait', until: now + Math.max(timeLeft, PREVIOUS_RUN_WAIT_MS) };
  return { kind: 'write', recordUpdate: missTicks(job, view, firstUnmet, { due: missed, calledAt: missed, schedule }) };
}

/** Returns the next fire time that the record should have under the current schedule, if no tick is overdue. */
function nextTickOf(job: Job, { record, redisNow }: RecordView, schedule: KnownSchedule, now: number): number {
  const { watermark = -Infinity, calledAt = watermark, next = Infinity } = record;
  if (schedule.kind === 'calendar') return nextOpenTick(record, schedule, Math.min(now, next - 1));

  // A deploy may have changed the interval's period. So clamp the stored time: at least one period after the last call,
  // and at most one period from now.
  const earliest = calledAt <= redisNow ? tickAfter(job, schedule, calledAt) : -Infinity;
  const latest = tickAfter(job, schedule, redisNow);
  return Math.min(Math.max(next, earliest), latest);
}
