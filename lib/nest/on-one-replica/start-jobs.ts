import { printValue } from '../../api/errors/print-value.js';
import { RedisLockOptionsError } from '../../api/errors/redis-lock-options.error.js';
import type { JobOutcome } from '../../jobs/core/rules/job.js';
import { nativeClock } from '../../util/time/clock.js';
import { lockLog } from '../events/redis-lock.logger.js';
import type { AppLifecycle } from '../framework/patches/app-lifecycle.js';
import { isOverridden, singletonsOf } from '../framework/reflection/discovery.js';
import {
  isSwitchedOff,
  registriesOf,
  runsSchedules,
  scheduleOf,
  SWITCHES,
  type MethodSchedule,
  type SchedulerRegistry,
} from '../framework/reflection/schedule-metadata.js';
import { RedisLockService } from '../service/redis-lock.service.js';
import { decoratedMethods } from '../with-lock/method/decorated-methods.js';
import { lockedMethodsOfClass, type LockedMethod } from '../with-lock/method/locked-method.js';
import { DecoratedJob, noSchedule } from './decorated-job.js';
import { ModuleCall, type Occasion } from './module-call.js';
import { CronTicks } from './ticks/cron-ticks.js';
import type { TickSource } from './ticks/tick-source.js';
import { IntervalTicks, TimeoutTicks } from './ticks/timer-ticks.js';

/** An `@OnOneReplica()` method, together with the instance on which the scheduler calls it. */
interface ScheduledJob {
  readonly instance: object;
  readonly method: LockedMethod;
  readonly job: DecoratedJob;
  readonly service: RedisLockService;
  readonly schedule: MethodSchedule;
  /** True if a subclass overrides the method. The scheduler then calls the override, which might never call `super`. */
  readonly isOverridden: boolean;
  /**
   * True if a subclass overrides the method with its own `@OnOneReplica()`. The scheduler then starts the subclass's
   * job instead of this one.
   */
  readonly isReplaced: boolean;
}

/**
 * Connects each `@OnOneReplica()` method of the app to its schedule. Call this before the scheduler starts. Once the
 * app has started, each job looks for missed ticks and keeps its record up to date.
 *
 * @throws {RedisLockOptionsError} when a job has no schedule, two jobs have one name, or the scheduler's registry
 *   cannot be read.
 */
export function startJobs(app: AppLifecycle): void {
  for (const { method, called } of decoratedMethods(app.modules)) {
    const job = DecoratedJob.of(method);
    if (job !== undefined) checkSchedule(scheduleOf(called), method.target, job.name);
  }

  const jobs = [...scheduledJobsOf(app)];
  if (jobs.length === 0) return;

  const decorators = new Set(jobs.map(({ schedule }) => schedule.decorator));
  const running = [...decorators].filter((decorator) => runsSchedules(app.modules, decorator));
  const hasTicks = ({ schedule, isReplaced, service }: ScheduledJob): boolean =>
    running.includes(schedule.decorator) && !isReplaced && !service.internals.isPassThrough;
  assertUniqueNames(jobs.filter(hasTicks));

  const registries = registriesOf(app.modules);
  for (const scheduled of jobs) {
    const { job, service } = scheduled;
    service.internals.jobs.register(job.name, { runManually: (manual) => callMethod(scheduled, { manual }) });

    const sources = job.sourcesIn(service);
    // Instances that inherit a method share its schedule, so they need only one tick source.
    if (sources.has(scheduled.schedule.options)) continue;

    const source = tickSourceOf(scheduled, registries);
    sources.set(scheduled.schedule.options, source);
    app.start.whenStarted(() => app.closeOnError(() => attach(app, scheduled, source)));
  }
}

function checkSchedule(schedule: MethodSchedule | undefined, target: string, name: string): void {
  if (schedule === undefined) throw noSchedule(target, name);

  const isCron = schedule.decorator === '@Cron()';
  const value = isCron ? schedule.options.cronTime : schedule.options.timeout;
  const isMissing = value === undefined || value === null || value === '';
  if (!isMissing && (isCron || Number(value) >= 0)) return;

  const message =
    `The ${isCron ? 'pattern' : 'number of milliseconds'} of ${schedule.decorator} on ${target} is ` +
    `${printValue(value)}. ` +
    'If it comes from an environment variable, set that before the class is imported: ' +
    'decorators run before ConfigModule reads a .env file.';
  throw new RedisLockOptionsError({ option: schedule.decorator, message });
}

/** Finds the job methods where `@nestjs/schedule` looks for them: on all singleton controllers and providers. */
function* scheduledJobsOf(app: AppLifecycle): Iterable<ScheduledJob> {
  for (const instance of singletonsOf(app.modules)) yield* jobsOfInstance(app, instance);
}

function* jobsOfInstance(app: AppLifecycle, instance: object): Iterable<ScheduledJob> {
  const prototype = Reflect.getPrototypeOf(instance);
  if (prototype === null) return;

  const nearestOwners = new Map<string | symbol, object>();
  for (let owner: object | null = prototype; owner !== null; owner = Reflect.getPrototypeOf(owner)) {
    for (const method of lockedMethodsOfClass(owner)) {
      const { propertyKey, policy } = method;
      const job = DecoratedJob.of(method);
      if (job === undefined) continue;

      const called: unknown = Reflect.get(instance, propertyKey);
      const schedule = typeof called === 'function' ? scheduleOf(called) : undefined;
      const service = app.serviceNamed(policy.name);
      if (schedule === undefined || !(service instanceof RedisLockService)) continue;

      if (!nearestOwners.has(propertyKey)) nearestOwners.set(propertyKey, owner);
      yield {
        instance,
        method,
        job,
        service,
        schedule,
        isOverridden: isOverridden(prototype, owner, propertyKey),
        isReplaced: nearestOwners.get(propertyKey) !== owner,
      };
    }
  }
}

/**
 * A job name belongs to one method of one instance. Two jobs with one name would mistake each other for another
 * replica, and skip their ticks.
 */
function assertUniqueNames(jobs: readonly ScheduledJob[]): void {
  const owners = new Map<string, ScheduledJob>();
  for (const scheduled of jobs) {
    const { name } = scheduled.job;
    const id = JSON.stringify([scheduled.method.policy.name, name]);
    const owner = owners.get(id);
    if (owner !== undefined) throw sharedName(name, describeClash(owner, scheduled));

    // From now on, `addJob()` refuses this name. But the app may already have added a job under it.
    if (scheduled.service.internals.jobs.has(name)) {
      throw sharedName(name, [`${methodNameOf(scheduled)} and a job from addJob()`, 'Pass another name to addJob().']);
    }
    owners.set(id, scheduled);
  }
}

type Clash = readonly [jobs: string, remedy: string];

function describeClash(one: ScheduledJob, other: ScheduledJob): Clash {
  const both = `${methodNameOf(one)} and ${methodNameOf(other)}`;
  if (one.method !== other.method) {
    return [
      both,
      'Give each its own name. If they must not overlap, put @WithLock() with one key below each @OnOneReplica(), ' +
        'as docs/jobs.md#share-a-key-with-other-code shows.',
    ];
  }
  if (one.instance.constructor !== other.instance.constructor) {
    return [both, 'Move the schedule and @OnOneReplica() from the base class to each subclass, with its own name.'];
  }
  return [
    `${methodNameOf(one)} of several instances`,
    'List the class in the providers of one module, and export it from there. If the instances do different work, ' +
      'move the schedule and @OnOneReplica() to another provider, and have it call each of them.',
  ];
}

function sharedName(name: string, [jobs, remedy]: Clash): RedisLockOptionsError {
  const message =
    `The job name "${name}" is used by ${jobs}, so only one of them would run when they are due together. ${remedy} ` +
    'Deploy a new name while no tick is due or running, or that tick may run under both names.';
  return new RedisLockOptionsError({ option: '@OnOneReplica()', message });
}

/** Unlike `method.target`, this names the subclass that has inherited the method. */
function methodNameOf({ instance, method }: ScheduledJob): string {
  return `${instance.constructor.name}.${String(method.propertyKey)}`;
}

function tickSourceOf({ schedule, method }: ScheduledJob, registries: readonly SchedulerRegistry[]): TickSource {
  if (schedule.decorator === '@Cron()') return new CronTicks(registries, schedule.options, method.target);

  const ms = Number(schedule.options.timeout);
  return schedule.decorator === '@Interval()'
    ? new IntervalTicks(registries, Math.max(1, Math.floor(ms)), schedule.name)
    : new TimeoutTicks(registries, ms);
}

function attach(app: AppLifecycle, scheduled: ScheduledJob, source: TickSource): void {
  const { job, service, method, schedule } = scheduled;

  app.afterClose(() => source.detach?.());
  if (!source.tryAttach()) {
    const isIntended = service.internals.isPassThrough || isSwitchedOff(app.modules, schedule.decorator);
    if (!isIntended) lockLog.jobNotScheduled(method.target, schedule.decorator, SWITCHES[schedule.decorator]);

    // The scheduler has not scheduled this method. For `@Interval()` and `@Timeout()`, delete the `TickSource`, so that
    // every call counts as manual. For `@Cron()`, keep it: the app may still register a `CronJob` under the same name.
    if (schedule.decorator !== '@Cron()') job.sourcesIn(service).delete(schedule.options);
    return;
  }
  if (scheduled.isOverridden || service.internals.isPassThrough) return;

  const begin = (): void => watchJob(scheduled, source);
  const initialDelay = schedule.decorator === '@Cron()' ? (schedule.options.initialDelay ?? 0) : 0;
  if (initialDelay > 0) {
    const timer = nativeClock.setTimer(initialDelay, begin, 'background');
    app.afterClose(() => nativeClock.clearTimer(timer));
  } else {
    begin();
  }
}

function watchJob(scheduled: ScheduledJob, source: TickSource): void {
  const { job, service } = scheduled;
  const logFailure = failureLogOf(job);

  try {
    service.internals.jobs.watchJob({
      job: job.jobIn(service),
      activeSchedule: () => source.activeSchedule(),
      catchUpOn: (tick) => void callMethod(scheduled, { tick }).catch(logFailure),
    });
  } catch (error) {
    logFailure(error);
  }
}

function failureLogOf({ name }: DecoratedJob): (error: unknown) => void {
  return (error) => lockLog.jobFailed(name, error);
}

/** Calls the method as the scheduler would, so that the decorators above `@OnOneReplica()` apply too. */
function callMethod({ instance, method, job }: ScheduledJob, occasion: Occasion): Promise<JobOutcome<unknown>> {
  const decorated = Reflect.get(instance, method.propertyKey) as () => unknown;
  return new ModuleCall(job.name, occasion).make(() => Reflect.apply(decorated, instance, []));
}
