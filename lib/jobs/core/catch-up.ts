import type { CancellationToken } from '../../engine/util/cancellation-token.js';
import type { JobContext } from './context.js';
import { decideAtStart } from './decide-at-start.js';
import type { Job, KnownSchedule, Tick } from './job.js';
import { BEFORE_ALL_TICKS } from './pending-calls.js';
import { retryUntil, sleep } from './retry.js';

export interface CatchUpInit {
  readonly job: Job;
  /** Returns the present schedule, or `undefined` while the job is stopped. The app may change both at any time. */
  readonly activeSchedule: () => KnownSchedule | undefined;
  /** How long the process has to be up before it makes up for a tick or reports one, in milliseconds. */
  readonly delay: number;
}

/**
 * Looks after a job from the start of the app until the scheduler first calls it. The rules are in `decideAtStart()`.
 * Resolves with a tick for which the job has to be called now, if there is one. Keeps trying while Redis does not work,
 * and never rejects: the ticks themselves report an outage.
 */
export function findOwedTick(context: JobContext, init: CatchUpInit): Promise<Tick | undefined> {
  const { clock, calls } = context;
  const { name, lock } = init.job;
  const catchesUpAt = clock.epoch() + init.delay;

  const search = calls.track(name, BEFORE_ALL_TICKS, lock.signal, (stop) =>
    retryUntil(Infinity, { clock, stop, keepAlive: 'background' }, () => takeSteps(context, init, catchesUpAt, stop)),
  );
  return search.catch(() => undefined);
}

async function takeSteps(
  context: JobContext,
  { job, activeSchedule }: CatchUpInit,
  catchesUpAt: number,
  stop: CancellationToken,
): Promise<Tick | undefined> {
  const { recordKeeper, clock } = context;
  const scheduleToWatch = (): KnownSchedule | undefined => (stop.aborted ? undefined : activeSchedule());

  while (scheduleToWatch() !== undefined) {
    const view = await recordKeeper.read(job);
    const schedule = scheduleToWatch();
    if (schedule === undefined) break;

    const step = decideAtStart(job, view, { schedule, now: clock.epoch(), catchesUpAt });
    switch (step.kind) {
      case 'call':
        return step.tick;
      case 'nothing':
        return undefined;
      case 'write':
        await recordKeeper.tryWrite(job, step.entry);
        break;
      case 'wait':
        await sleep(step.until - clock.epoch(), { clock, stop, keepAlive: 'background' });
        break;
      case 'wait for the run':
        await closeRunIfCrashed(context, job, stop);
        break;
    }
  }
  return undefined;
}

/** A run that has not ended when the next holder gets its lock has crashed. */
function closeRunIfCrashed({ engine, recordKeeper }: JobContext, job: Job, stop: CancellationToken): Promise<void> {
  const options = { ...job.lock, wait: Infinity, reentry: 'wait', maxHold: undefined, signal: stop } as const;

  return engine.hold(engine.acquire([job.name], options), async (lock) => {
    const view = await recordKeeper.read(job);
    const { run } = view.record;
    if (run?.state === 'running' && lock.isHeld) await recordKeeper.closeRun(job, view, run, lock);
  });
}
