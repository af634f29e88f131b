// What all changes to a job record have in common. tick-updates.ts and run-updates.ts build those changes.
import type { JobRun } from '../../../api/interfaces/job.interface.js';
import { lifeOfTick, type Job, type ManualCall, type Skip } from './job.js';
import type { Ending, JobRecord, Progress } from './record-format.js';

/** A new job record, plus the logs and events that its writer emits once Redis has accepted the write. */
export interface RecordUpdate {
  /** The record to write. Its `version` is still the one that was read, for the compare-and-set. */
  readonly record: JobRecord;
  readonly reports: readonly Report[];
}

export type Report =
  /** The job was called for this tick but could not run. `skip` says why. */
  | { readonly kind: 'missed'; readonly due: number; readonly skip: Skip }
  /** No replica ran this tick, typically because all replicas were down. Later ticks may have been missed too. */
  | { readonly kind: 'down'; readonly due: number }
  /** A replica started up with a new schedule, and dropped this overdue tick of the old schedule. */
  | { readonly kind: 'dropped'; readonly due: number }
  /** A run was interrupted. `progress` is only set if the run belongs to the latest handled tick. */
  | { readonly kind: 'interrupted'; readonly end: RunEnd; readonly progress: Progress | undefined };

/** A run that has ended, with everything needed to record its outcome. */
export interface RunEnd {
  readonly run: JobRun;
  readonly ending: Ending;
  /** What the job threw, or the error with which it lost its lock. */
  readonly error?: unknown;
  /**
   * Set if the start was recorded, but it became too late to call the job's code. The tick is then recorded as missed,
   * and `previousRun` becomes the last run again.
   */
  readonly miss?: { readonly previousRun: JobRun | undefined } | undefined;
  /** If `runNow()` started this run: the options that were passed to it. */
  readonly manual?: ManualCall | undefined;
  /** Whether the run before this one had the same `due`, as when `runNow()` ran a tick ahead of time. */
  readonly followsSameTick?: boolean;
}

/**
 * Sets `keepUntil`, the time at which the tombstone expires if the job is removed. It is stored in advance, because the
 * process that removes the job, such as the CLI, may not know the job's options.
 */
export function withKeepUntil(job: Job, record: JobRecord): JobRecord {
  const { keepUntil = 0, begun = [] } = record;
  return { ...record, keepUntil: Math.ceil(Math.max(keepUntil, Math.max(...begun) + lifeOfTick(job))) };
}

/**
 * Returns the version with which to write the next update of this record.
 *
 * @param minVersion - a lower bound for the new version, passed only by a writer that holds the job lock. For the first
 *   write under a lock, it is the lock's fencing token.
 */
export function nextVersion({ version, staysRemoved }: JobRecord, minVersion: number | undefined): number {
  const versionWithoutLock = version + 1;
  if (minVersion === undefined) return versionWithoutLock;

  // The lock holder's write must win over a writer without the lock. If both read version 7, the other writer sends 8,
  // so the holder sends at least 9. With a tie at 8 on a quorum, the other write could fail but remain on a minority of
  // the servers, and later be read as the newest.
  //
  // If the job is removed, the holder sends at least 10. The other writer may recreate the record as version 8, and a
  // second removal would raise that to 9.
  return Math.max(minVersion, versionWithoutLock + (staysRemoved ? 2 : 1));
}
