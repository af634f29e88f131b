// State that the `@WithLock()` decorators on a queue processor share with the processor's wrapper
// (../processor-call.ts).
import type { LockKeyContext } from '../../../api/interfaces/with-lock-options.interface.js';
import type { LockHandle } from '../../../locks/engine/holder/lock-handle.js';
import { unlessAborted } from '../../../util/abort-listeners.js';
import type { QueueJob } from '../../framework/messages/queue-job.js';
import type { LockedMethod } from '../method/locked-method.js';
import { isProcessorLock } from './listener-options.js';

export interface ActiveJob {
  readonly queueJob: QueueJob;
  /**
   * The lock error for which the job has to go back to its queue, if any. It is stored here because another decorator
   * may replace the thrown error before the processor's wrapper sees it.
   */
  refusal: unknown;
}

/** Has an entry for each job that is being processed. */
export const activeJobs = new WeakMap<object, ActiveJob>();

export function activeJobOf(method: LockedMethod, { args }: LockKeyContext): ActiveJob | undefined {
  return isProcessorLock(method) ? activeJobs.get(args[0] as object) : undefined;
}

/**
 * A queue delivers a job again if its worker was cut off for long. A job that has waited through that outage would then
 * run twice, so it first asks its queue. If the job has stalled, this releases the lock and rejects.
 */
export async function confirmAfterWait(job: ActiveJob, lock: LockHandle): Promise<void> {
  if (!job.queueJob.mayHaveStalled()) return;

  try {
    await unlessAborted(lock.signal, job.queueJob.confirm());
  } catch (error) {
    job.refusal = error;
    lock.cancelMinHold();
    await lock.releaseAfterCall();
    throw error;
  }
}
