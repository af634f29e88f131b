import { types } from 'node:util';
import type { Clock } from '../engine/time/clock.js';
import { withCallContext } from '../errors/redis-lock-options.error.js';
import type { CronJobLike, RunOnceOptionsInput } from '../interfaces/job-options.interface.js';
import type { RunOnceResult } from '../interfaces/job.interface.js';
import type { Lock } from '../interfaces/lock.interface.js';
import { DATES, type Job, type KnownSchedule, type Tick } from './core/job.js';
import type { JobRunner } from './core/runner.js';
import type { StoredRecords } from './core/stored-records.js';
import { checkRunOnceOptions, resolveJob, type CheckedJobOptions, type JobDefaults } from './job-options.js';
import { CronFirings } from './schedules/cron-firings.js';

export interface AppJobsInit {
  readonly runner: JobRunner;
  readonly clock: Clock;
  readonly defaults: JobDefaults;
  /** The module's option, in milliseconds. */
  readonly catchUpDelay: number;
}

/** The jobs of one lock service. It turns what an app passes into jobs and ticks, which the runner then decides. */
export class AppJobs {
  readonly runner: JobRunner;
  readonly records: StoredRecords;
  readonly #firings = new CronFirings();

  constructor(private readonly init: AppJobsInit) {
    this.runner = init.runner;
    this.records = init.runner.records;
  }

  /** Adds the defaults to checked options. */
  define(name: string, options: CheckedJobOptions): Job {
    return resolveJob(name, options, this.init.defaults);
  }

  /** As `RedisLockService.runOnce()`, for a checked name. */
  async runOnce<T>(
    name: string,
    given: RunOnceOptionsInput,
    fn: (lock: Lock) => T | PromiseLike<T>,
  ): Promise<RunOnceResult<T>> {
    const { due, ...options } = withCallContext('runOnce()', checkRunOnceOptions, given);

    const outcome = await this.runner.run(this.define(name, options), this.#tickOf(name, due), (lock) => fn(lock));
    return outcome.ran ? outcome : { ran: false, reason: outcome.reason };
  }

  /** The tick that this replica has to make up for, because it was missed before the start. Never rejects. */
  async findOwedTick(job: Job, activeSchedule: () => KnownSchedule | undefined): Promise<Tick | undefined> {
    const delay = this.init.catchUpDelay;
    return delay === Infinity ? undefined : this.runner.findOwedTick({ job, activeSchedule, delay });
  }

  #tickOf(name: string, due: Date | CronJobLike): Tick | undefined {
    if (!types.isDate(due)) return this.#firings.takeTick(due, name);

    return { due: due.getTime(), calledAt: this.init.clock.epoch(), schedule: DATES };
  }
}
