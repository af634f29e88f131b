import { CancellationToken } from '../../../../../lib/engine/util/cancellation-token.js';
import type { LockHandle } from '../../../../../lib/engine/lock/lock-handle.js';
import type { JobRun } from '../../../../../lib/interfaces/job.interface.js';
import type { Lock } from '../../../../../lib/interfaces/lock.interface.js';
import type { JobContext } from './job-context.js';
import type { JobRecord } from './job-records.js';
import type { Job } from './job.js';
import { retryDelay, sleep } from './pending-ticks.js';

export type JobBody<T> = (lock: Lock) => T | PromiseLike<T>;

/** The record of a run that has begun. */
export type StartedRecord = JobRecord & { readonly run: JobRun };

/**
 * The version with which the holder of the job's lock writes the record. It is the fencing token, so a holder that has
 * lost the lock cannot overwrite a later one. Tokens follow the clock of Redis, which may have been set back, so it is
 * also greater than what the holder has read. Each run uses two versions: one when it begins, and one when it ends.
 */
export function versionFor(lock: Lock, { version }: JobRecord): number {
  return Math.max(lock.fencingToken, version + 2);
}

/** Runs the job under its lock, and records how it ends. What `body` returns or throws passes through. */
export async function runAndRecord<T>(
  context: JobContext,
  job: Job,
  { lock, record }: { readonly lock: LockHandle; readonly record: StartedRecord },
  body: JobBody<T>,
): Promise<T> {
  let ending: Promise<void> | undefined;
  const end = (state: Exclude<JobRun['state'], 'running'>, error?: unknown): Promise<void> => {
    if (ending !== undefined) return ending;

    const run = { ...record.run, state, endedAt: context.clock.epoch() };
    ending = writeEnd(context, job, lock, { ...record, version: record.version + 1, run });
    context.reporter.ended(job, run, error);
    return ending;
  };

  // A job that has lost its lock may hang, or its process may be about to exit. So the loss is recorded at once.
  const endIfLost = (): void => {
    const { loss } = lock;
    if (loss !== undefined) void end(loss.reason === 'maxHold' ? 'failed' : 'interrupted', loss);
  };

  // The lock may be the caller's, and have no `maxHold` of its own.
  const { maxHold } = job.lock;
  const limit =
    maxHold === undefined ? undefined : context.clock.setTimer(maxHold, () => lock.onMaxHold(), 'background', 'steady');

  lock.signal.addEventListener('abort', endIfLost);
  try {
    const result = await body(lock);
    endIfLost();
    await end('succeeded');
    return result;
  } catch (error) {
    endIfLost();
    await end('failed', error);
    throw error;
  } finally {
    context.clock.clearTimer(limit);
    lock.signal.removeEventListener('abort', endIfLost);
  }
}

/** Never rejects. Without this write, the run looks interrupted, so it is retried while the lock keeps others out. */
async function writeEnd(context: JobContext, job: Job, lock: Lock, record: JobRecord): Promise<void> {
  const { clock, records, reporter } = context;
  const { ttl, backendWait } = job.lock;
  const deadline = clock.now() + (job.repeatsInterrupted ? ttl : Math.min(ttl, backendWait));

  for (let round = 0; ; round += 1) {
    try {
      await records.write(job.name, record);
      reporter.recordWritten(job);
      return;
    } catch (error) {
      if (!lock.isHeld || clock.now() >= deadline) {
        reporter.recordFailed(job, error);
        return;
      }
    }
    await sleep(clock, retryDelay(round), new CancellationToken(), 'process');
  }
}
