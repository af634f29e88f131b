import type { CatchUpInit } from './catch-up.js';
import type { JobContext } from './context.js';
import { decideOnPlan } from './decide-on-plan.js';
import type { KnownSchedule, Tick } from './job.js';
import { retryUntil, sleep, type Waiting } from './retry.js';

/** Less than the time after which a tick counts as overdue. */
const MIN_POLL_INTERVAL_MS = 4_000;

/** Some services bill each command, and an app may have thousands of jobs. */
export const MAX_POLL_INTERVAL_MS = 300_000;

/** A job whose schedule this replica knows. */
export interface ScheduledHere extends Pick<CatchUpInit, 'job' | 'activeSchedule'> {
  /** Calls the job for a tick, as its scheduler would. It must not throw. */
  readonly makeUp: (tick: Tick) => void;
}

export interface PlanWatchInit extends ScheduledHere, CatchUpInit {
  /** The longest time between two reads of the record, in milliseconds. */
  readonly maxPollInterval: number;
}

/**
 * Keeps the *plan* of a job true, for as long as this replica has the job. The plan is the record's next tick, by which
 * an operator tells whether the job is overdue. The replica that has written it may be gone, and the others may have
 * another schedule, or timers that fire at other times. The rules are in `decideOnPlan()`.
 *
 * The watch reads the record shortly after the planned tick. But another replica may plan an earlier tick at any time,
 * and nothing announces that. So the watch also polls, each time after as long as it has been since its start or its
 * last entry. That is soon enough in a deploy: however long an old replica takes to reach its tick, the tick that it
 * plans then is at least as far away.
 */
export class PlanWatch {
  readonly #startedAt: number;
  #quietSince: number;
  #madeUpAt = -Infinity;

  constructor(
    private readonly context: JobContext,
    private readonly init: PlanWatchInit,
  ) {
    this.#startedAt = context.clock.epoch();
    this.#quietSince = this.#startedAt;
  }

  /**
   * Resolves when the app shuts down, or the signal of the job aborts. Keeps trying while Redis does not work, and
   * never rejects: the ticks themselves report an outage.
   */
  run(): Promise<void> {
    const { clock, calls } = this.context;
    const { name, lock } = this.init.job;

    const watching = calls.track(name, undefined, lock.signal, async (stop) => {
      const waiting: Waiting = { clock, stop, keepAlive: 'background' };
      while (!stop.aborted) {
        // A job that is stopped keeps no timer, so a test can still run all of its fake timers.
        if (this.#schedule === undefined) await calls.untilTick(name, lock.signal);
        else await retryUntil(Infinity, waiting, () => this.#takeStep(waiting));

        // A call of this process has the last word on its tick.
        await calls.untilTicksSettled(name);
      }
    });
    return watching.catch(() => undefined);
  }

  async #takeStep(waiting: Waiting): Promise<void> {
    const { recordKeeper, clock, calls } = this.context;
    const { job, makeUp, delay } = this.init;

    const view = await recordKeeper.read(job);
    const schedule = this.#schedule;
    if (schedule === undefined || waiting.stop?.aborted === true || calls.hasTick(job.name)) return;

    const now = clock.epoch();
    const times = { now, startedAt: this.#startedAt, catchesUpAt: this.#startedAt + delay, madeUpAt: this.#madeUpAt };
    const step = decideOnPlan(job, view, { schedule, ...times });
    switch (step.kind) {
      case 'call':
        this.#madeUpAt = now;
        makeUp(step.tick);
        break;
      case 'write':
        this.#quietSince = now;
        await recordKeeper.tryWrite(job, step.entry);
        break;
      case 'wait':
        await sleep(Math.min(step.until - now, this.#pollIntervalAt(now)), waiting);
        break;
    }
  }

  /** `undefined` if the job is stopped, or its only date has passed. */
  get #schedule(): KnownSchedule | undefined {
    const schedule = this.init.activeSchedule();
    const isOver = schedule?.isOneDate === true && schedule.nextAfter(this.context.clock.epoch()) === Infinity;
    return isOver ? undefined : schedule;
  }

  #pollIntervalAt(now: number): number {
    return Math.min(Math.max(now - this.#quietSince, MIN_POLL_INTERVAL_MS), this.init.maxPollInterval);
  }
}
