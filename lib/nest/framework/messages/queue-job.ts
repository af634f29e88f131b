/*
 * Returns an active Bull or BullMQ job to its queue, without using up one of its attempts. Neither library is imported.
 *
 * Checked with BullMQ 5.81 and 6.9, and with Bull 4.16.
 */
import type { ModulesContainer } from '@nestjs/core';
import { withTimeout } from '../../../locks/engine/store/deadline.js';
import { nativeClock } from '../../../util/time/clock.js';
import { isObject, providersOf } from '../reflection/discovery.js';

/** How long to wait for a queue command. While the queue's Redis is down, the command would never settle. */
const REPLY_TIMEOUT_MS = 1_000;

const DEFAULT_LOCK_DURATION_MS = 30_000;

export interface QueueJob {
  /** Stops this process from fetching more jobs from the queue, if the library allows it. Active jobs keep running. */
  stopFetching(modules: ModulesContainer | undefined): Promise<void>;
  /**
   * True if the job has waited here for so long that it may have *stalled*: the queue's own lock on the job has
   * expired, and the queue may give the job to another worker.
   */
  mayHaveStalled(): boolean;
  /**
   * Checks with the queue that this worker still owns the job. Rejects if the job has stalled, and the queue then
   * delivers it again.
   */
  confirm(): Promise<void>;
  /**
   * Puts the job back at the head of its queue. Resolves with an error that the processor must then throw, so that the
   * queue does not count the job as completed.
   */
  requeue(cause: unknown): Promise<unknown>;
}

interface BullMqJob {
  /** Only set on a job that a worker has fetched. */
  readonly token: string;
  /** The worker that fetched the job. BullMQ keeps it in this protected field. */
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

/**
 * Wraps a Bull or BullMQ job. Returns `undefined` for any other value, such as the plain object that a test passes to a
 * processor.
 */
export function queueJobOf(processor: object, job: unknown): QueueJob | undefined {
  if (!isObject(job)) return undefined;

  const { token, moveToWait, takeLock } = job as Partial<BullMqJob & BullJob>;
  if (typeof token === 'string' && typeof moveToWait === 'function') return bullMqJob(processor, job as BullMqJob);
  return typeof takeLock === 'function' ? bullJob(job as BullJob) : undefined;
}

function bullMqJob(processor: object, job: BullMqJob): QueueJob {
  const arrivedAt = nativeClock.now();
  const lockDuration = job.queue?.opts?.lockDuration ?? DEFAULT_LOCK_DURATION_MS;
  // Set if the queue's Redis client is disconnected. `requeue()` then sends no command, because that command would wait
  // for a connection and keep the worker from closing.
  let wouldBlockClose = false;
  const stop = async (worker: BullMqWorker): Promise<void> => {
    await worker.pause(true);
    const client = await (worker.backend ?? worker).client;
    wouldBlockClose ||= (client?.status ?? 'ready') !== 'ready';
  };

  return {
    // In `@nestjs/bullmq` 11, an instance of a request-scoped processor has no `worker`. So get the worker from the
    // provider's static instance.
    async stopFetching(modules) {
      const instances = modules === undefined ? [] : providersOf(modules).map(({ instance }): unknown => instance);
      const hosts = instances.filter((each) => isObject(each) && each.constructor === processor.constructor);
      await Promise.all(hosts.map((host) => limited(() => stop((host as { worker: BullMqWorker }).worker))));
    },
    // The queue's lock has been running since the worker fetched the job, which was some time before `arrivedAt`. So
    // only count on half of `lockDuration`.
    mayHaveStalled: () => nativeClock.now() - arrivedAt >= lockDuration / 2,
    async confirm() {
      const isActive = (await job.extendLock(job.token, lockDuration)) !== 0;
      if (!isActive) throw new Error('The job has stalled while it waited for its lock.');
    },
    // BullMQ does not mark a job as failed if its processor throws an error named `WaitingError`. If `moveToWait()` was
    // skipped or has failed, BullMQ's check for stalled jobs requeues the job later.
    async requeue(cause) {
      if (!wouldBlockClose) await limited(() => job.moveToWait(job.token));
      return Object.assign(new Error('The job went back to its queue.', { cause }), { name: 'WaitingError' });
    },
  };
}

function bullJob(job: BullJob): QueueJob {
  return {
    // Do not pause a Bull queue. Its `pause()` and `close()` both reconnect, and crash the process if they overlap.
    stopFetching: async () => undefined,
    // Bull uses one lock token for all deliveries to a worker, so it cannot tell a stalled delivery from a newer one.
    mayHaveStalled: () => false,
    confirm: async () => undefined,
    // Bull cannot requeue a job, only retry it. So give the attempt back, and ask for an immediate retry at the head of
    // the queue. Bull reads these options from this object, and does not write them back to Redis.
    async requeue(cause) {
      job.attemptsMade -= 1;
      job.opts = { ...job.opts, backoff: undefined, lifo: true };
      return cause;
    },
  };
}

/** Runs a queue command, and waits at most `REPLY_TIMEOUT_MS` for it. Ignores errors, which must not fail the job. */
async function limited(command: () => Promise<unknown>): Promise<void> {
  await withTimeout(nativeClock, REPLY_TIMEOUT_MS, Promise.try(command)).catch(() => undefined);
}
