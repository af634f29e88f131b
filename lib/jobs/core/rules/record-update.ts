// What all changes to a job record have in common. tick-updates.ts and run-updates.ts build those changes.
import type { JobRun } from '../../../interfaces/job.interface.js';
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
  /** No replica ran this tick, and perhaps some after it, typically because all replicas were down. */
  | { readonly kind: 'down'; readonly due: number }
  /** The schedule changed. This tick of the old schedule was overdue when a replica with the new one started up. */
  | { readonly kind: 'dropped'; readonly due: number }
  /** A run was interrupted. `progress` is only set if the run belongs to the tick at the watermark. */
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
  /** The options of `runNow()`, if the run came from there. */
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
 * @param minVersion - the minimum version, if the writer holds the job lock. It starts at the lock's fencing token.
 */
export function nextVersion(
  { version, run, runFormat, staysRemoved }: JobRecord,
  minVersion: number | undefined,
): number {
  // Keep the version while a replica on v0.3.0 is running the job. That replica will write its outcome with its
  // start's version plus one, and Redis would refuse that write if the version had grown past it.
  const isOldReplicaRunning = run?.state === 'running' && runFormat === undefined;
  if (isOldReplicaRunning) return version;

  const versionWithoutLock = version + 1;
  if (minVersion === undefined) return versionWithoutLock;

  // The lock holder adds at least 2, to beat a rival without the lock that read the same record and added 1. A tie is
  // not enough: on a quorum, the rival's failed write can stay on a minority of servers and be read as the newest. And
  // version 0.3.0 has no compare-and-set, so only a greater version stops its write.
  // On a tombstone, the holder adds 3: the rival may recreate the record, and removing that again adds another 1.
  return Math.max(minVersion, versionWithoutLock + (staysRemoved ? 2 : 1));
}
