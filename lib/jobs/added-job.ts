import { WaitGroup } from '../engine/util/wait-group.js';
import { newAbortController } from '../engine/util/cancellation-token.js';
import type { AddableCronJob } from '../interfaces/job-options.interface.js';
import type { JobLog } from './core/job-log.interface.js';
import type { Job, JobOutcome, KnownSchedule, Tick } from './core/job.js';
import type { JobBody } from './core/run.js';
import type { JobRunner } from './core/runner.js';
import { byHand, type HandCall } from './job-options.js';
import { CronFirings } from './schedules/cron-firings.js';
import { activeScheduleOf } from './schedules/cron-schedule.js';

export interface AddedJobInit {
  readonly runner: JobRunner;
  readonly log: JobLog;
  readonly job: Job;
  readonly cronJob: AddableCronJob;
  readonly body: JobBody<unknown>;
  readonly findOwedTick: (job: Job, activeSchedule: () => KnownSchedule | undefined) => Promise<Tick | undefined>;
}

/** A job of `addJob()`. It does for a `CronJob` what the decorator and the scheduler do for a method. */
export class AddedJob {
  /** Its calls, runs and search for missed ticks, any of which may still write the record. */
  readonly work = new WaitGroup();
  readonly #removed = newAbortController();
  readonly #firings = new CronFirings();
  readonly #job: Job;
  #isStopped = false;

  constructor(private readonly init: AddedJobInit) {
    this.#job = { ...init.job, lock: { ...init.job.lock, signal: this.#removed.signal } };
  }

  /** Never throws, because the caller of `addJob()` may have returned. */
  start(): void {
    const { cronJob, findOwedTick, log } = this.init;
    if (this.#isStopped) return;

    try {
      cronJob.start();
    } catch (error) {
      log.jobFailed(this.#job.name, error);
      return;
    }
    cronJob.addCallback(() => this.#run(this.#firings.takeTick(cronJob, this.#job.name)));

    const search = findOwedTick(this.#job, () => activeScheduleOf(cronJob));
    void this.work.track(search.then((tick) => tick && this.#run(tick)));
  }

  /** Also ends the calls that wait. A run goes on. */
  remove(): void {
    this.#removed.abort();
    this.stopTimer();
  }

  stopTimer(): void {
    this.#isStopped = true;
    void this.init.cronJob.stop();
  }

  /** A call that waits when the job is removed still runs: its caller has asked for that run. */
  runByHand(call: HandCall): Promise<JobOutcome<unknown>> {
    const { runner, job, body } = this.init;
    return this.work.track(runner.runByHand(byHand(job, call), call.due, body));
  }

  /** Never rejects. */
  async #run(tick: Tick | undefined): Promise<void> {
    const { runner, body } = this.init;
    // `cron` cannot remove a callback, and the app may start its job again.
    if (this.#removed.signal.aborted) return;

    await this.work.track(runner.runUnattended(this.#job, tick, body));
  }
}
