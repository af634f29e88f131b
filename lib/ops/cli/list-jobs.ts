import { MAX_LIST_LIMIT } from '../../api/constants.js';
import { printValue } from '../../api/errors/print-value.js';
import { byUrgency } from '../../jobs/core/rules/job-health.js';
import { describeJob, hintsFor, JOB_HEADER, rowOfJob, viewOfJob, type JobView } from './job-view.js';
import { prefixHint } from './list-locks.js';
import type { OperatorStore } from './operator-store.js';
import { EXIT, type Report } from './report.js';

export interface JobQuery {
  /** Empty for all jobs. */
  readonly name: string;
  readonly limit: number;
  readonly failsOnTrouble: boolean;
}

/** The command `jobs`. */
export async function listJobs(store: OperatorStore, { name, limit, failsOnTrouble }: JobQuery): Promise<Report> {
  // Jobs go on ticking during a long scan. Compared with the time at its end, a record read early would look overdue.
  const now = Date.now();
  const exitCodeFor = (jobs: readonly JobView[]): Report['exitCode'] =>
    failsOnTrouble && jobs.some(({ isInTrouble }) => isInTrouble) ? EXIT.problem : EXIT.ok;

  if (name !== '') {
    const found = await store.jobs.describeWithPause(name);
    if (found === undefined) return noSuchJob(store, name, { jobs: [], isCut: false });

    const job = viewOfJob(found, now);
    return { exitCode: exitCodeFor([job]), json: { jobs: [job], isCut: false }, lines: describeJob(job) };
  }

  // All jobs are read before the list is cut, so that none in trouble is left out.
  const all = (await store.jobs.list(MAX_LIST_LIMIT + 1)).map((job) => viewOfJob(job, now)).sort(byUrgency);
  const jobs = all.slice(0, limit);
  const isCut = all.length > limit;
  if (jobs.length === 0) {
    // A monitoring script that uses the wrong prefix or database finds no jobs. With `--exit-code`, that must not look
    // like success.
    const exitCode = failsOnTrouble ? EXIT.free : EXIT.ok;
    return { exitCode, json: { jobs, isCut }, lines: [`No jobs were found. ${prefixHint(store)}`] };
  }

  return {
    exitCode: exitCodeFor(jobs),
    json: { jobs, isCut },
    lines: [JOB_HEADER, ...jobs.map(rowOfJob), ...hintsFor(jobs)],
    notes: isCut ? [`The list was truncated at ${limit} jobs. Raise --limit to see more.`] : [],
  };
}

/** The command `forget`. */
export async function forgetJob(store: OperatorStore, name: string): Promise<Report> {
  if (!(await store.jobs.remove(name))) return noSuchJob(store, name, { outcome: 'unknown' });

  const line =
    `The record of job ${printValue(name)} was deleted. ` +
    'An app that still has this job writes a new one, and may still repeat an interrupted run.';
  return { exitCode: EXIT.ok, json: { outcome: 'forgotten' }, lines: [line] };
}

function noSuchJob(store: OperatorStore, name: string, json: object): Report {
  return {
    exitCode: EXIT.free,
    json,
    lines: [`There is no record of job ${printValue(name)}. ${prefixHint(store)}`],
  };
}
