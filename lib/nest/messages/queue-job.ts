/*
 * Returns an active job to its queue, without using up an attempt. Neither library is imported.
 *
 * Checked with BullMQ 5.81 and 6.9, and with Bull 4.16.
 */
import type { ModulesContainer } from '@nestjs/core';
import { withTimeout } from '../../engine/store/deadline.js';
import { nativeClock } from '../../engine/time/clock.js';
import { isObject, providersOf } from '../reflection/discovery.js';

/** While the queue's Redis is down, its client holds a command for ever. */
const REPLY_TIMEOUT_MS = 1_000;

const DEFAULT_LOCK_DURATION_MS = 30_000;

export interface QueueJob {
  /** Keeps this process from fetching more jobs of the queue, if the library allows it. Active jobs go on. */
  stopFetching(modules: ModulesContainer | undefined): Promise<void>;
  /** True if the job has been in this process for so long that its own lock in the queue may have expired. */
  mayHaveStalled(): boolean;
  /** Rejects if the job has stalled, so that the queue delivers it again. */
  confirm(): Promise<void>;
  /** Puts the job at the head of its queue. Resolves with the error that the processor has to throw for that. */
  requeue(cause: unknown): Promise<unknown>;
}

interface BullMqJob {
  /** Only set on a job that a worker has fetched. */
  readonly token: string;
  /** The worker, in a protected field. */
  readonly queue?: { readonly opts?: { readonly lockDuration?: number } };
  moveToWait(token: string): Promise<unknown>;
  /** Resolves with 0 if the job's lock has expired, or has another token. */
  extendLock(token: string, duration: number): Promise<number>;
}

interface WithClient {
  readonly client?: Promise<{ readonly status?: string }>;
}

/** BullMQ 5 has the Redis client on the worker, and BullMQ 6 on its backend. */
interface BullMqWorker extends WithClient {
  readonly backend?: WithClient;
  pause(doNotWaitActive: boolean): Promise<void>;
}

interface BullJob {
  attemptsMade: number;
  opts: object;
  takeLock(): unknown;
}

/** Returns `undefined` for anything but a queue's job, such as the plain object that a test passes to a processor. */
export function queueJobOf(processor: object, job: unknown): QueueJob | undefined {
  if (!isObject(job)) return undefined;

  const { token, moveToWait, takeLock } = job as Partial<BullMqJob & BullJob>;
  if (typeof token === 'string' && typeof moveToWait === 'function') return bullMqJob(processor, job as BullMqJob);
  return typeof takeLock === 'function' ? bullJob(job as BullJob) : undefined;
}

function bullMqJob(processor: object, job: BullMqJob): QueueJob {
  const arrivedAt = nativeClock.now();
  const lockDuration = job.queue?.opts?.lockDuration ?? DEFAULT_LOCK_DURATION_MS;
  // A command that waits for a connection would keep the worker from closing.
  let wouldBlockClose = false;
  const stop = async (worker: BullMqWorker): Promise<void> => {
    await worker.pause(true);
    const client = await (worker.backend ?? worker).client;
    wouldBlockClose ||= (client?.status ?? 'ready') !== 'ready';
  };

  return {
    // In `@nestjs/bullmq` 11, a request-scoped processor has no worker. Its provider's static instance has it.
    async stopFetching(modules) {
      const instances = modules === undefined ? [] : providersOf(modules).map(({ instance }): unknown => instance);
      const hosts = instances.filter((each) => isObject(each) && each.constructor === processor.constructor);
      await Promise.all(hosts.map((host) => limited(() => stop((host as { worker: BullMqWorker }).worker))));
    },
    // Half of it allows for the time from the fetch until the job got here.
    mayHaveStalled: () => nativeClock.now() - arrivedAt >= lockDuration / 2,
    async confirm() {
      const isActive = (await job.extendLock(job.token, lockDuration)) !== 0;
      if (!isActive) throw new Error('The job has stalled while it waited for its lock.');
    },
    // BullMQ leaves a job alone after an error of this name. If the job was not moved, the stalled check finds the job.
    async requeue(cause) {
      if (!wouldBlockClose) await limited(() => job.moveToWait(job.token));
      return Object.assign(new Error('The job went back to its queue.', { cause }), { name: 'WaitingError' });
    },
  };
}

function bullJob(job: BullJob): QueueJob {
  return {
    // Bull's `pause()` and `close()` both reconnect, and end the process if they overlap. So Bull keeps fetching.
    stopFetching: async () => undefined,
    // All deliveries to one worker have the same token, so Bull cannot tell them apart.
    mayHaveStalled: () => false,
    confirm: async () => undefined,
    // Bull only knows retries. It decides on them from this object, and does not store its options again.
    async requeue(cause) {
      job.attemptsMade -= 1;
      job.opts = { ...job.opts, backoff: undefined, lifo: true };
      return cause;
    },
  };
}

/** Never rejects, because the job must not fail over it. */
async function limited(command: () => Promise<unknown>): Promise<void> {
  await withTimeout(nativeClock, REPLY_TIMEOUT_MS, Promise.try(command)).catch(() => undefined);
}
