import type { LockEngine } from '../../../../../lib/engine/lock-engine.js';
import type { RecordStore, StoredRecord, WriteOutcome } from './record-store.interface.js';
import { backendError } from '../../../../../lib/engine/store/store-failure.js';
import type { Clock } from '../../../../../lib/engine/time/clock.js';
import { asStoreFailure } from '../../../../../lib/engine/store/deadline.js';
import type { JobRun } from '../../../../../lib/interfaces/job.interface.js';

/** A record expires this long after the next tick, so a job that was removed leaves nothing behind. */
export const RECORD_RETENTION_MS = 7 * 24 * 3_600_000;

/** How many records `list()` reads at once. */
const LIST_BATCH = 100;

const STATES: readonly unknown[] = ['running', 'succeeded', 'failed', 'interrupted'] satisfies JobRun['state'][];

/** What Redis knows about a job. Times are milliseconds since 1970. */
export interface JobRecord {
  /** Orders the writes. 0 until a holder of the job's lock has written the record. */
  readonly version: number;
  /** The latest tick that a replica has begun to run. */
  readonly tick?: number | undefined;
  /** The first tick that is still owed: it has neither run nor been reported as missed. */
  readonly next?: number | undefined;
  /** The last run. It belongs to a tick if its `due` is `tick`; otherwise it was a call by hand. */
  readonly run?: JobRun | undefined;
}

export const NO_RECORD: JobRecord = { version: 0 };

/** A job as operators see it. */
export interface JobInfo {
  readonly name: string;
  /** Milliseconds since 1970; `undefined` if no further tick is known. In the past if that tick is overdue. */
  readonly nextTick: number | undefined;
  readonly lastRun: JobRun | null;
}

/** Reads and writes the records of jobs. Each method rejects with a `LockBackendError` if Redis does not work. */
export class JobRecords {
  constructor(
    private readonly store: RecordStore,
    private readonly engine: Pick<LockEngine, 'inspect'>,
    private readonly clock: Clock,
  ) {}

  /** Also returns the time of Redis. */
  async read(name: string): Promise<{ readonly record: JobRecord; readonly now: number }> {
    const { record, now } = await withBackendError(this.store.read(name), `read the record of job "${name}"`, name);
    return { record: record === null ? NO_RECORD : decode(record), now };
  }

  /** @param notBefore - Redis refuses the write while its clock is before this time. */
  write(name: string, { version, ...fields }: JobRecord, notBefore = 0): Promise<WriteOutcome> {
    const next = Number.isFinite(fields.next) ? fields.next : undefined;
    const ttl = Math.max(0, (next ?? 0) - this.clock.epoch()) + RECORD_RETENTION_MS;

    const writing = this.store.write({ key: name, version, text: JSON.stringify({ ...fields, next }), ttl, notBefore });
    return withBackendError(writing, `write the record of job "${name}"`, name);
  }

  /** A process that dies cannot record that. So a run that no longer holds its lock counts as interrupted. */
  async describe(name: string): Promise<JobInfo> {
    const { record } = await this.read(name);
    const info = { name, nextTick: record.next, lastRun: record.run ?? null };
    if (record.run?.state !== 'running') return info;

    const lock = await this.engine.inspect(name);
    if (lock?.owner === record.run.owner) return info;

    // The run may have ended between the two commands.
    const { record: again } = await this.read(name);
    const run = again.version === record.version ? { ...record.run, state: 'interrupted' as const } : again.run;
    return { name, nextTick: again.next, lastRun: run ?? null };
  }

  /** The jobs of all apps with this key prefix, in no order, and at most `limit` of them. */
  async list(limit: number): Promise<JobInfo[]> {
    const names = [...(await withBackendError(this.#findNames(limit), 'list jobs'))].slice(0, limit);

    const jobs: JobInfo[] = [];
    while (names.length > 0) {
      const batch = names.splice(0, LIST_BATCH);
      jobs.push(...(await Promise.all(batch.map((name) => this.describe(name)))));
    }
    return jobs;
  }

  async #findNames(limit: number): Promise<Set<string>> {
    const names = new Set<string>();
    for await (const found of this.store.scan()) {
      for (const name of found) names.add(name);
      if (names.size >= limit) break;
    }
    return names;
  }
}

async function withBackendError<T>(work: Promise<T>, action: string, key?: string): Promise<T> {
  try {
    return await work;
  } catch (error) {
    throw backendError(`Could not ${action}`, asStoreFailure(error), key);
  }
}

/** Anybody with access to Redis can change a record. Fields that make no sense are dropped. */
function decode({ version, text }: StoredRecord): JobRecord {
  try {
    const { tick, next, run } = JSON.parse(text) as Record<string, unknown>;
    return { version, tick: timeOf(tick), next: timeOf(next), run: decodeRun(run) };
  } catch {
    return { version };
  }
}

function decodeRun(stored: unknown): JobRun | undefined {
  const { due, startedAt, endedAt, state, attempt, owner } = (stored ?? {}) as Record<string, unknown>;
  const hasTimes = timeOf(due) !== undefined && timeOf(startedAt) !== undefined;
  const hasDetails = STATES.includes(state) && typeof attempt === 'number' && typeof owner === 'string';
  if (!hasTimes || !hasDetails) return undefined;

  return { due, startedAt, endedAt: timeOf(endedAt), state, attempt, owner } as JobRun;
}

function timeOf(value: unknown): number | undefined {
  return typeof value === 'number' && !Number.isNaN(new Date(value).getTime()) ? value : undefined;
}
