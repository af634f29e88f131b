// How the dashboard and the command judge a job, so that both say the same.
import type { JobRun } from '../../interfaces/job.interface.js';

/** A replica needs time to record that it has begun a tick, and its clock may differ a little from this one. */
const OVERDUE_AFTER_MS = 5_000;

export interface JobHealth {
  readonly name: string;
  readonly overdueMs: number;
  readonly lastRun: Pick<JobRun, 'state'> | null;
}

/** How long ago the next tick should have begun; 0 if it is not overdue. */
export function overdueMsOf(nextTick: number | undefined, now: number): number {
  const lateMs = now - (nextTick ?? now);
  return lateMs > OVERDUE_AFTER_MS ? lateMs : 0;
}

/** While the job runs, the time so far. `null` if its process died. */
export function durationOf({ state, startedAt, endedAt }: JobRun, now: number): number | null {
  const until = state === 'running' ? now : endedAt;
  return until === undefined ? null : Math.max(0, until - startedAt);
}

/** Whether the job is overdue, or its last run has failed or was interrupted. */
export function isInTrouble(job: JobHealth): boolean {
  return urgencyOf(job) > 0;
}

/** Jobs of the same urgency are sorted by name, so that rows do not move between two polls. */
export function byUrgency(one: JobHealth, other: JobHealth): number {
  return urgencyOf(other) - urgencyOf(one) || (one.name < other.name ? -1 : 1);
}

function urgencyOf({ overdueMs, lastRun }: JobHealth): number {
  if (overdueMs > 0) return 2;
  return lastRun?.state === 'failed' || lastRun?.state === 'interrupted' ? 1 : 0;
}
