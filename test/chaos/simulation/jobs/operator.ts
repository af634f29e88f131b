import { Logger } from '@nestjs/common';
import { LockBackendError } from '../../../../lib/api/errors/lock-backend.error.js';
import type { RedisLockService } from '../../../../lib/nest/service/redis-lock.service.js';
import { viewOfJob } from '../../../../lib/ops/cli/job-view.js';
import { JobControl } from '../../../../lib/ops/dashboard/job-control.js';
import { Dice } from '../../../support/random.mjs';
import type { Status } from './history.js';
import { sinceFirstTick, type JobServers } from './job-servers.js';
import { FIRST_TICK, JOB, STORM_TICKS } from './plan.js';
import { Replica } from './replica.js';
import type { Stage } from './stage.js';

const STATUS_READS = 8;

/** When to read the status after a fault: just past the manual's deadlines of a few seconds, `minHold` and 5 min. */
const FOLLOW_UPS_MS = [9_000, 70_000, 310_000];

/** A process without a scheduler that reads the job's status and controls the job. Only Redis faults affect it. */
export class Operator {
  readonly replica: Replica;
  readonly #control: JobControl;

  constructor(
    private readonly stage: Stage,
    servers: JobServers,
  ) {
    this.replica = new Replica(stage, servers, { name: 'admin', skew: 0 });

    // Silence the dashboard's log of each action. To pause a job, `JobControl` only needs these two service internals.
    const { jobs, engine } = this.replica;
    Logger.overrideLogger(false);
    this.#control = new JobControl({ internals: { jobs, engine } } as RedisLockService);
  }

  /** Schedules status reads at random times. Half of them come just after a tick, while replicas are handling it. */
  planStatusReads(): void {
    const { seed, period, latency } = this.stage.plan;
    const dice = new Dice(seed + 1);

    for (let count = 0; count < STATUS_READS; count += 1) {
      const delay = dice.below(10 * (count % 2 === 0 ? period : 30 + 8 * latency)) / 10;
      this.stage.at(dice.below(STORM_TICKS + 1) * period + delay, () => this.#do(() => this.#readStatus()));
    }
  }

  /** Schedules status reads after each fault. With a long period, regular reads would miss a slow reaction. */
  planFollowUps(): void {
    const { faults, period } = this.stage.plan;

    for (const delay of FOLLOW_UPS_MS.filter((each) => 3 * each < period)) {
      for (const { at, ms } of faults) this.stage.at(at + ms + delay, () => this.#do(() => this.#readStatus()));
    }
  }

  /** Reads the status regularly from now on, like a monitoring system, and out of step with the ticks. */
  monitor(): void {
    const { stage } = this;
    const { period, release } = stage.plan;

    this.#do(() => this.#readStatus());
    stage.at(stage.now + 3_100 + Math.max(period, release?.period ?? 0) / 20, () => this.monitor());
  }

  /** Takes the same steps as `RedisLockService.forceRelease()`. */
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

  /** Deletes the job's record, as the CLI's `forget` command does. */
  forget(): void {
    this.#do(() => this.replica.jobs.records.remove(JOB));
  }

  /** Reads the status now. If the dashboard would offer "Run again", clicks it after `ms` without reloading. */
  runAgainAfter(ms: number, click: (due: number) => void): void {
    const { stage } = this;
    stage.staysBusyFor(ms);

    this.#do(async () => {
      const { from, missedTick, run } = await this.#readStatus();
      const hasEndedBadly = run?.state === 'failed' || run?.state === 'interrupted';
      const due = missedTick ?? (hasEndedBadly ? run.due : undefined);
      if (due !== undefined) stage.at(from + ms, () => click(due));
    });
  }

  async #readStatus(): Promise<Status> {
    const { stage, replica } = this;
    const from = stage.now;
    const now = replica.clock.epoch();

    const job = await replica.jobs.records.describe(JOB);
    const { lastRun = null, missedTick, nextTick } = job ?? {};
    const status: Status = {
      from,
      to: stage.now,
      isKnown: job !== undefined,
      nextTick: nextTick === undefined ? undefined : nextTick - FIRST_TICK,
      run: lastRun && sinceFirstTick(lastRun),
      missedTick: missedTick === undefined ? undefined : missedTick - FIRST_TICK,
      isInTrouble: job !== undefined && viewOfJob(job, now).isInTrouble,
    };
    stage.history.statuses.push(status);
    return status;
  }

  #do(work: () => Promise<unknown>): void {
    const { replica } = this;
    const onError = (error: unknown): void => {
      if (!(error instanceof LockBackendError)) replica.onError(error);
    };
    replica.process.post('user', () => void work().catch(onError));
  }
}
