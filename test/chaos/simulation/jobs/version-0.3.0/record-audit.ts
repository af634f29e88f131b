import type { JobContext } from './job-context.js';
import type { JobRecord } from './job-records.js';
import type { Job, Tick } from './job.js';
import { isClaimedByOldReplica } from './tick-key.js';

/*
 * What no process could report when it happened: a run whose process died, and ticks for which no replica was up. The
 * next holder of the job's lock finds both in the record, and reports them. It returns the record to write, so that no
 * other replica reports them again.
 */

/** The caller holds the job's lock. So a run that has not recorded its end is no longer running. */
export function reportInterruptedRun({ reporter }: JobContext, job: Job, record: JobRecord): JobRecord {
  if (record.run?.state !== 'running') return record;

  const run = { ...record.run, state: 'interrupted' as const };
  reporter.ended(job, run);
  return { ...record, run };
}

/** Reports the ticks before `until` that have not run, and that no replica has reported yet. */
export async function reportMissedTicks(
  { engine, reporter }: JobContext,
  job: Job,
  record: JobRecord,
  { schedule, until, previous = Infinity }: Pick<Tick, 'schedule' | 'previous'> & { readonly until: number },
): Promise<JobRecord> {
  const { next = Infinity, run } = record;
  if (next >= until) return record;

  // Ticks that fell into a run were reported by the replica that dropped them. But a run that blocks its process
  // also keeps the scheduler from firing, and there may be no other replica.
  const endOfRun = run !== undefined && run.startedAt <= next ? (run.endedAt ?? next) : next;
  const from = Math.max(next, Math.min(endOfRun, previous + 1), reporter.lastAccountedFor(job) + 1);

  // The schedule may have changed since `next` was recorded, so only its present ticks count.
  const firstMissed = schedule.nextAfter(from - 1);
  const isMissed = firstMissed < until && !(await isClaimedByOldReplica(engine, job, firstMissed));
  if (isMissed) reporter.foundMissed(job, firstMissed);

  return { ...record, next: schedule.nextAfter(until - 1) };
}
