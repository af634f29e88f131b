import { viewOfJob } from '../../../../lib/cli/job-view.js';
import { LockBackendError } from '../../../../lib/errors/lock-backend.error.js';
import { Dice } from '../../../support/random.mjs';
import { sinceFirstTick, type JobServers } from './job-servers.js';
import { FIRST_TICK, JOB, STORM_TICKS } from './plan.js';
import { Replica } from './replica.js';
import type { Stage } from './stage.js';

const LOOKS = 8;

/** A process without a scheduler, which looks at the job and calls `forceRelease()`. Only faults of Redis affect it. */
export class Operator {
  readonly replica: Replica;

  constructor(
    private readonly stage: Stage,
    servers: JobServers,
  ) {
    this.replica = new Replica(stage, servers, { name: 'admin', skew: 0 });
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

  async #look(): Promise<void> {
    const { stage, replica } = this;
    const from = stage.now;
    const now = replica.clock.epoch();

    const job = await replica.jobs.records.describe(JOB);
    const { lastRun = null, missedTick } = job ?? {};
    stage.history.looks.push({
      from,
      to: stage.now,
      run: lastRun && sinceFirstTick(lastRun),
      missedTick: missedTick === undefined ? undefined : missedTick - FIRST_TICK,
      isInTrouble: job !== undefined && viewOfJob(job, now).isInTrouble,
    });
  }

  #do(work: () => Promise<void>): void {
    const { replica } = this;
    const onError = (error: unknown): void => {
      if (!(error instanceof LockBackendError)) replica.onError(error);
    };
    replica.process.post('user', () => void work().catch(onError));
  }
}
