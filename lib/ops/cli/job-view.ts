import type { JobRun } from '../../api/interfaces/job.interface.js';
import {
  durationOf,
  isInTrouble,
  lacksErrorMessage,
  overdueMsOf,
  statusOf,
  type JobStatus,
} from '../../jobs/core/rules/job-health.js';
import type { JobInfo } from '../../jobs/core/state/stored-records.js';
import { formatProcess, processOf, type ProcessView } from './lock-view.js';
import type { Line } from './report.js';
import { formatDuration, formatTime } from './terminal-text.js';

export const JOB_HEADER = ['JOB', 'LAST RUN', 'STARTED', 'DURATION', 'REPLICA', 'NEXT TICK', 'PROBLEM'];

const MESSAGE_HINT =
  'To see error messages here, set recordErrorMessage: true on the job. ' +
  'Leave it off if messages may contain secrets.';

/** A job as the command shows it. */
export interface JobView {
  readonly name: string;
  readonly nextTick: string | null;
  /** How long ago the next tick should have started; 0 if it is not overdue. */
  readonly overdueMs: number;
  /** The latest tick, if it was missed and the job has not run since. */
  readonly missedTick: string | null;
  readonly pausedUntil: string | null;
  readonly lastRun: RunView | null;
  readonly status: JobStatus;
  readonly isInTrouble: boolean;
}

interface RunView extends ProcessView, Pick<JobRun, 'state' | 'attempt'> {
  readonly due: string | null;
  readonly startedAt: string | null;
  /** While the job runs, the time so far. `null` if its process died. */
  readonly durationMs: number | null;
  readonly error: string | null;
}

export function viewOfJob({ name, nextTick, missedTick, pausedUntil, lastRun }: JobInfo, now: number): JobView {
  const job = {
    name,
    nextTick: formatTime(nextTick),
    overdueMs: overdueMsOf(nextTick, now),
    missedTick: formatTime(missedTick),
    pausedUntil: formatTime(pausedUntil),
    lastRun: lastRun === null ? null : viewOfRun(lastRun, now),
  };
  return { ...job, status: statusOf(job), isInTrouble: isInTrouble(job) };
}

function viewOfRun(run: JobRun, now: number): RunView {
  const { state, attempt, due, startedAt, owner, error = null } = run;
  const times = { due: formatTime(due), startedAt: formatTime(startedAt), durationMs: durationOf(run, now) };
  return { state, attempt, ...times, ...processOf(owner), error };
}

/** The cells below `JOB_HEADER`. */
export function rowOfJob(job: JobView): readonly string[] {
  const { name, pausedUntil, missedTick, lastRun } = job;
  const pause = pausedUntil && `paused until ${pausedUntil}`;
  const miss = missedTick && `missed the tick at ${missedTick}`;
  const problem = [pause, miss, lastRun?.error].filter(Boolean).join('; ');
  if (lastRun === null) return [name, 'none', '-', '-', '-', nextTickOf(job), problem];

  const { startedAt, durationMs } = lastRun;
  const duration = durationMs === null ? '-' : formatDuration(durationMs);
  return [name, outcomeOf(lastRun), startedAt ?? '-', duration, formatProcess(lastRun), nextTickOf(job), problem];
}

/** One row for each fact. */
export function describeJob(job: JobView): Line[] {
  const { name, status, pausedUntil, missedTick, lastRun } = job;
  const rows: Line[] = [
    ['Job', name],
    ['Status', pausedUntil === null ? status : `paused until ${pausedUntil}`],
  ];
  if (missedTick !== null) rows.push(['Missed tick', missedTick]);

  rows.push(['Last run', lastRun === null ? 'none' : outcomeOf(lastRun)]);
  if (lastRun !== null) {
    if (lastRun.error !== null) rows.push(['Error', lastRun.error]);
    rows.push(['Its tick', lastRun.due ?? '-'], ['Started', lastRun.startedAt ?? '-']);
    if (lastRun.durationMs !== null) rows.push(['Duration', formatDuration(lastRun.durationMs)]);
    rows.push(['Replica', formatProcess(lastRun)]);
  }
  return [...rows, ['Next tick', nextTickOf(job)], ...hintsFor([job])];
}

/** The lines that follow these jobs. */
export function hintsFor(jobs: readonly JobView[]): Line[] {
  return jobs.some(({ lastRun }) => lastRun !== null && lacksErrorMessage(lastRun)) ? ['', MESSAGE_HINT] : [];
}

function outcomeOf({ state, attempt }: RunView): string {
  return attempt > 1 ? `${state}, attempt ${attempt}` : state;
}

function nextTickOf({ nextTick, overdueMs }: JobView): string {
  return (nextTick ?? '-') + (overdueMs > 0 ? `, overdue by ${formatDuration(overdueMs)}` : '');
}
