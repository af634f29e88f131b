/*
 * Keeps a queue's job from failing over its lock. A job has no retry by default, so its processor waits as a listener
 * does. Where a listener would lose its event, the job goes back to its queue instead:
 *
 * - when its lock is refused, and the decorator's options did not ask for that: see call/call-policy.ts.
 * - when it arrives during a shutdown.
 * - when its work fails because the shutdown has ended or refused a lock. Any other error is the job's own.
 */
import { LockClosedError } from '../../api/errors/lock-closed.error.js';
import { lockErrorOf } from '../../api/errors/lock-error-of.js';
import { LockLostError } from '../../api/errors/lock-lost.error.js';
import { nativeClock } from '../../util/time/clock.js';
import { queueJobOf, type QueueJob } from '../framework/messages/queue-job.js';
import { logUnhandled } from '../framework/messages/unhandled-log.js';
import { isObject } from '../framework/reflection/discovery.js';
import { activeJobs, type ActiveJob } from './call/active-job.js';
import { serviceOf } from './direct/direct-call.js';
import type { DirectCall } from './method/locked-method.js';

/** How long jobs are collected before they go back. This also slows down a job that is refused again at once. */
const REQUEUE_DELAY_MS = 250;

type ProcessorCall = Omit<DirectCall, 'body'>;
type Run = (args: readonly unknown[]) => unknown;

let arrivals = 0;
let returning: { readonly arrival: number; readonly resume: () => void }[] = [];

/** @param run - calls the processor, with all its decorators. */
export function callProcessor(call: ProcessorCall, run: Run): unknown {
  const [job, done, ...rest] = call.args;
  // A processor that overrides another one may call it, and the outer call decides.
  if (!isObject(job) || activeJobs.has(job)) return run(call.args);

  const queueJob = queueJobOf(call.self as object, job);
  const settle = (work: () => unknown): unknown => (queueJob ? runOrRequeue(call, queueJob, work) : work());
  if (typeof done !== 'function') return settle(() => run(call.args));

  // Bull ignores the result of a processor that takes `done`, so a rejection has to be passed to `done` too.
  const untilDone = (): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const onDone = (error?: Error | null, value?: unknown): void => (error ? reject(error) : resolve(value));
      Promise.resolve(run([job, onDone, ...rest])).catch(reject);
    });
  return Promise.resolve(settle(untilDone)).then(
    (value) => void Reflect.apply(done, undefined, [null, value]),
    (error: unknown) => void Reflect.apply(done, undefined, [error]),
  );
}

async function runOrRequeue(call: ProcessorCall, queueJob: QueueJob, work: () => unknown): Promise<unknown> {
  const job = call.args[0] as object;
  const { engine, modules } = serviceOf(call).internals;
  const { shutdown } = engine;
  arrivals += 1;
  const arrival = arrivals;
  const active: ActiveJob = { queueJob, refusal: shutdown.hasBegun ? new LockClosedError() : undefined };

  activeJobs.set(job, active);
  try {
    if (active.refusal instanceof LockClosedError) throw active.refusal;
    return await work();
  } catch (error) {
    if (active.refusal === undefined && !(shutdown.hasBegun && isDueToShutdown(error))) throw error;

    if (shutdown.hasBegun) await queueJob.stopFetching(modules);
    else logUnhandled('jobRequeued', call.method.target, active.refusal);
    await turnToRequeue(arrival);
    throw await queueJob.requeue(error);
  } finally {
    activeJobs.delete(job);
  }
}

function isDueToShutdown(thrown: unknown): boolean {
  const error = lockErrorOf(thrown);
  return error instanceof LockClosedError || (error instanceof LockLostError && error.reason === 'shutdown');
}

/**
 * Resolves when the job may go back to its queue. Each job is put at the head of the queue, so the jobs go back in
 * reverse order of arrival, which preserves their order.
 */
function turnToRequeue(arrival: number): Promise<void> {
  const resumeAll = (): void => {
    for (const { resume } of returning.toSorted((one, other) => other.arrival - one.arrival)) resume();
    returning = [];
  };

  if (returning.length === 0) nativeClock.setTimer(REQUEUE_DELAY_MS, resumeAll, 'process');
  return new Promise((resume) => returning.push({ arrival, resume }));
}
