import { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';
import type { CronJobLike } from '../../../api/interfaces/job-options.interface.js';
import type { Tick } from '../../../jobs/core/rules/job.js';
import { CronFirings } from '../../../jobs/schedules/cron-firings.js';
import { activeScheduleOf, isCronJob, type CronSchedule } from '../../../jobs/schedules/cron-schedule.js';
import type { CronOptions, SchedulerRegistry } from '../../framework/reflection/schedule-metadata.js';
import type { Caller, TickSource } from './tick-source.js';

/**
 * A scheduled call is assumed to reach `@OnOneReplica()` within this time. An outer decorator can delay the call, for
 * example by waiting for a lock.
 */
const STALE_TICK_MS = 60_000;

/** The public members of `CronJob` that are used to find a `@Cron()` method's job in `SchedulerRegistry`. */
interface CronJob extends CronJobLike {
  readonly context?: unknown;
  readonly cronTime: CronJobLike['cronTime'] & { readonly source?: unknown };
}

/** Finds the `CronJob` behind a `@Cron()` method, and uses it to work out which tick a call belongs to. */
export class CronTicks implements TickSource {
  readonly #firings = new CronFirings();
  #attached: readonly CronJob[] | undefined;

  /** Must run before the scheduler starts, because it changes `options`. `target` is the method's name, for errors. */
  constructor(
    private readonly registries: readonly SchedulerRegistry[],
    private readonly options: CronOptions,
    private readonly target: string,
  ) {
    // `@nestjs/schedule` registers an unnamed job under a random name. To find that job later, tag it with a `context`
    // object. The scheduler passes this option on to the `CronJob`, and does not use it itself.
    options.context ??= {};
  }

  takeTick(caller: Caller): Tick | undefined {
    for (const cronJob of this.#cronJobs) {
      const tick = this.#firings.takeTick(cronJob, this.target);
      if (tick === undefined) continue;

      // An old tick may be left over because an outer decorator skipped the scheduled call. Much later, a route may
      // acquire the job lock and call the method. That call is manual. So return an old tick only to a caller that does
      // not hold the lock.
      const isStale = tick.calledAt - tick.due > STALE_TICK_MS;
      if (!isStale || caller !== 'holds the lock') return tick;
    }
    return undefined;
  }

  /**
   * Looks up the method's `CronJob` in the scheduler, and returns whether it exists.
   *
   * @throws {RedisLockOptionsError} when `@nestjs/schedule` is too old for the job to be identified or read.
   */
  tryAttach(): boolean {
    this.#attached = this.#search();

    const isAmbiguous = this.#attached.filter(({ context }) => context !== this.options.context).length > 1;
    if (isAmbiguous || !this.#cronJobs.every(isCronJob)) {
      const message =
        `@OnOneReplica() on ${this.target} cannot read the schedule of its job. ` +
        'Update @nestjs/schedule to version 4 or later. If you have done that, update nestjs-redis-lock.';
      throw new RedisLockOptionsError({ option: '@OnOneReplica()', message });
    }

    const cronJobs = this.#cronJobs;
    for (const cronJob of cronJobs) this.#firings.watch(cronJob);
    return cronJobs.length > 0;
  }

  activeSchedule(): CronSchedule | undefined {
    return this.#cronJobs.map(activeScheduleOf).find((schedule) => schedule !== undefined);
  }

  /**
   * The `CronJob`s that may call the method. The name is looked up on every access, because an app may change the
   * pattern by replacing the job with a new one of the same name.
   */
  get #cronJobs(): readonly CronJob[] {
    const { name = '' } = this.options;
    const named = this.registries.flatMap((registry) => registry.getCronJobs().get(name) ?? []) as CronJob[];
    const found = this.#attached ?? this.#search();
    // If no `CronJob` was found at startup, search again, because the scheduler may have started since. Without the
    // `CronJob`, scheduled calls would be mistaken for manual calls, and would run on every replica.
    return [...named, ...(found.length > 0 ? found : this.#marked())];
  }

  #search(): readonly CronJob[] {
    const { cronTime, name } = this.options;
    const marked = this.#marked();
    if (marked.length > 0 || name !== undefined) return marked;

    // `@nestjs/schedule` 3 does not pass `context` on to the `CronJob`, so fall back to matching the cron pattern.
    return this.#filter((job) => job.cronTime.source === cronTime);
  }

  #marked(): readonly CronJob[] {
    return this.#filter((job) => job.context === this.options.context);
  }

  /**
   * Returns the matching `CronJob`s from all registries. Performance: every job searches the whole list, and
   * `flatMap()` is slow for long arrays, so filter first.
   */
  #filter(matches: (job: CronJob) => boolean): readonly CronJob[] {
    return this.registries.flatMap((registry) => ([...registry.getCronJobs().values()] as CronJob[]).filter(matches));
  }
}
