import { Logger } from '@nestjs/common';
import { viewOfJob } from '../../../../lib/cli/job-view.js';
import { JobControl } from '../../../../lib/dashboard/job-control.js';
import { LockBackendError } from '../../../../lib/errors/lock-backend.error.js';
import type { RedisLockService } from '../../../../lib/service/redis-lock.service.js';
import { Dice } from '../../../support/random.mjs';
import type { Look } from './history.js';
import { sinceFirstTick, type JobServers } from './job-servers.js';
import { FIRST_TICK, JOB, STORM_TICKS } from './plan.js';
import { Replica } from './replica.js';
import type { Stage } from './stage.js';

const LOOKS = 8;

/** Just after the times that the manual states: a few seconds, the default `minHold`, and five minutes. */
const FOLLOW_UPS_MS = [9_000, 70_000, 310_000];

/** A process without a scheduler, which looks at the job and controls it. Only faults of Redis affect it. */
export class Operator {
  readonly replica: Replica;
  readonly #control: JobControl;

  constructor(
    private readonly stage: Stage,
    servers: JobServers,
  ) {
    this.replica = new Replica(stage, servers, { name: 'admin', skew: 0 });

    // The dashboard logs each action, and only needs these parts of the service for a pause.
    const { jobs, engine } = this.replica;
    Logger.overrideLogger(false);
    this.#control = new JobControl({ internals: { jobs, engine } } as RedisLockService);
  }

  /** Half of the looks come in the middle of a tick. */
  planLooks(): void {
    const { seed, period, latency } = this.stage.plan;
    const dice = new Dice(seed + 1);

    for (let count = 0; count < LOOKS; count += 1) {
      const delay = dice.below(10 * (count % 2 === 0 ? period : 30 + 8 * latency)) / 10;
      this.stage.at(dice.below(STORM_TICKS + 1) * period + delay, () => this.#do(() => this.#look()));
    }
  }

  /** With a long period, the regular looks are too rare to show whether the replicas react to a fault in time. */
  planFollowUps(): void {
    const { faults, period } = this.stage.plan;

    for (const delay of FOLLOW_UPS_MS.filter((each) => 3 * each < period)) {
      for (const { at, ms } of faults) this.stage.at(at + ms + delay, () => this.#do(() => this.#look()));
    }
  }

  /** Looks regularly from now on, as a monitor does. The looks do not keep step with the ticks. */
  monitor(): void {
    const { stage } = this;
    const { period, release } = stage.plan;

    this.#do(() => this.#look());
    stage.at(stage.now + 3_100 + Math.max(period, release?.period ?? 0) / 20, () => this.monitor());
  }

  /** As `RedisLockService.forceRelease()`. */
  forceRelease(): void {
    const { stage, replica } = this;
    const span = { from: stage.now, to: Infinity };
    stage.history.forcedReleases.push(span);

    this.#do(async () => {
      try {
        await replica.jobs.records.stopRun(JOB);
        await replica.engine.forceRelease(JOB);
      } finally {
        span.to = stage.now;
      }
    });
  }

  pause(ms: number): void {
    this.#do(async () => {
      this.stage.staysBusyFor(ms);
      const outcome = await this.#control.pause(JOB, ms, 'admin');
      this.stage.log?.('admin', `PAUSES the job: ${outcome}`);
    });
  }

  resume(): void {
    this.#do(async () => {
      const outcome = await this.#control.resume(JOB, 'admin');
      this.stage.log?.('admin', `RESUMES the job: ${outcome}`);
    });
  }

  /** Deletes the record, as the command `forget` does. */
  forget(): void {
    this.#do(() => this.replica.jobs.records.remove(JOB));
  }

  /** Reads the page now. If that offers "Run again", clicks on it after `ms` without reading the page again. */
  runAgainAfter(ms: number, click: (due: number) => void): void {
    const { stage } = this;
    stage.staysBusyFor(ms);

    this.#do(async () => {
      const { from, missedTick, run } = await this.#look();
      const hasEndedBadly = run?.state === 'failed' || run?.state === 'interrupted';
      const due = missedTick ?? (hasEndedBadly ? run.due : undefined);
      if (due !== undefined) stage.at(from + ms, () => click(due));
    });
  }

  async #look(): Promise<Look> {
    const { stage, replica } = this;
    const from = stage.now;
    const now = replica.clock.epoch();

    const job = await replica.jobs.records.describe(JOB);
    const { lastRun = null, missedTick, nextTick } = job ?? {};
    const look: Look = {
      from,
      to: stage.now,
      isKnown: job !== undefined,
      nextTick: nextTick === undefined ? undefined : nextTick - FIRST_TICK,
      run: lastRun && sinceFirstTick(lastRun),
      missedTick: missedTick === undefined ? undefined : missedTick - FIRST_TICK,
      isInTrouble: job !== undefined && viewOfJob(job, now).isInTrouble,
    };
    stage.history.looks.push(look);
    return look;
  }

  #do(work: () => Promise<unknown>): void {
    const { replica } = this;
    const onError = (error: unknown): void => {
      if (!(error instanceof LockBackendError)) replica.onError(error);
    };
    replica.process.post('user', () => void work().catch(onError));
  }
}
