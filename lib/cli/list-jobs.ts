import type { JobRun } from '../interfaces/job.interface.js';
import type { JobInfo } from '../jobs/core/stored-records.js';
import { prefixHint } from './list-locks.js';
import { formatProcess, processOf, type ProcessView } from './lock-view.js';
import type { OperatorStore } from './operator-store.js';
import { EXIT, type Line, type Report } from './report.js';
import { formatDuration, formatTime } from './terminal-text.js';

const HEADER = ['JOB', 'LAST RUN', 'STARTED', 'DURATION', 'REPLICA', 'NEXT TICK'];

/** A replica needs time to record that it has begun a tick, and its clock may differ a little from this one. */
const OVERDUE_AFTER_MS = 5_000;

interface JobView {
  readonly name: string;
  readonly nextTick: string | null;
  /** How long ago the next tick should have begun; 0 if it is not overdue. */
  readonly overdueMs: number;
  readonly lastRun: RunView | null;
}

interface RunView extends ProcessView, Pick<JobRun, 'state' | 'attempt'> {
  readonly due: string | null;
  readonly startedAt: string | null;
  /** While the job runs, the time so far. `null` if its process died. */
  readonly durationMs: number | null;
}

/** The command `jobs`. */
export async function listJobs(store: OperatorStore, limit: number): Promise<Report> {
  // Jobs go on ticking during a long scan. Compared with the time at its end, a record read early would look overdue.
  const now = Date.now();
  const found = await store.jobs.list(limit + 1);

  const isCut = found.length > limit;
  const jobs = found.slice(0, limit).map((job) => viewOfJob(job, now));
  jobs.sort((one, other) => urgencyOf(other) - urgencyOf(one) || (one.name < other.name ? -1 : 1));

  return {
    exitCode: EXIT.ok,
    json: { jobs, isCut },
    lines: jobs.length === 0 ? [`No jobs were found. ${prefixHint(store)}`] : [HEADER, ...jobs.map(rowOf)],
    notes: isCut ? [`The list was cut at ${limit} jobs, and there are more. Raise --limit.`] : [],
  };
}

function viewOfJob({ name, nextTick, lastRun }: JobInfo, now: number): JobView {
  const lateMs = now - (nextTick ?? now);
  return {
    name,
    nextTick: formatTime(nextTick),
    overdueMs: lateMs > OVERDUE_AFTER_MS ? lateMs : 0,
    lastRun: lastRun === null ? null : viewOfRun(lastRun, now),
  };
}

function viewOfRun({ state, attempt, due, startedAt, endedAt, owner }: JobRun, now: number): RunView {
  const until = state === 'running' ? now : endedAt;
  const durationMs = until === undefined ? null : Math.max(0, until - startedAt);

  return { state, attempt, due: formatTime(due), startedAt: formatTime(startedAt), durationMs, ...processOf(owner) };
}

function rowOf({ name, nextTick, overdueMs, lastRun }: JobView): Line {
  const next = (nextTick ?? '-') + (overdueMs > 0 ? `, overdue by ${formatDuration(overdueMs)}` : '');
  if (lastRun === null) return [name, 'none', '-', '-', '-', next];

  const { state, attempt, startedAt, durationMs } = lastRun;
  const outcome = attempt > 1 ? `${state}, attempt ${attempt}` : state;
  const duration = durationMs === null ? '-' : formatDuration(durationMs);
  return [name, outcome, startedAt ?? '-', duration, formatProcess(lastRun), next];
}

function urgencyOf({ overdueMs, lastRun }: JobView): number {
  if (overdueMs > 0) return 2;
  return lastRun?.state === 'failed' || lastRun?.state === 'interrupted' ? 1 : 0;
}
