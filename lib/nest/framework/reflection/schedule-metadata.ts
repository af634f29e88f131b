/*
 * What the decorators of `@nestjs/schedule` write on methods, and where its module keeps its options. The names are not
 * part of its API.
 */
import type { ModulesContainer } from '@nestjs/core';
import { changedInternalError } from './changed-internal.js';
import { hasMethods, providersOf } from './discovery.js';

const SCHEDULER_TYPE = 'SCHEDULER_TYPE';
const SCHEDULER_NAME = 'SCHEDULER_NAME';
const CRON_OPTIONS = 'SCHEDULE_CRON_OPTIONS';
const TIMEOUT_OPTIONS = 'SCHEDULE_TIMEOUT_OPTIONS';
const INTERVAL_OPTIONS = 'SCHEDULE_INTERVAL_OPTIONS';
const OPTIONS_TOKEN = 'SCHEDULE_MODULE_OPTIONS';

/** The part of `SchedulerRegistry` that this package uses. */
export interface SchedulerRegistry {
  getCronJobs(): ReadonlyMap<string, object>;
  getIntervals(): readonly string[];
  getTimeouts(): readonly string[];
}

const REGISTRY_LISTS: readonly (keyof SchedulerRegistry)[] = ['getCronJobs', 'getIntervals', 'getTimeouts'];

/** The options of `@Cron()`. The scheduler passes this object on to the `CronJob` that it makes. */
export interface CronOptions {
  readonly cronTime: unknown;
  readonly name?: string | undefined;
  /** Milliseconds after the start of the app for which the job stays stopped. */
  readonly initialDelay?: number | undefined;
  context?: unknown;
}

export type MethodSchedule =
  | { readonly decorator: '@Cron()'; readonly options: CronOptions }
  | {
      readonly decorator: '@Interval()' | '@Timeout()';
      readonly options: { readonly timeout: unknown };
      /** The name in `SchedulerRegistry`. If it is `undefined`, the scheduler generates one. */
      readonly name?: string | undefined;
    };

/** Each decorator, with the metadata key of its options and its value of `SCHEDULER_TYPE`. */
const DECORATORS = [
  { decorator: '@Cron()', key: CRON_OPTIONS, type: 1 },
  { decorator: '@Timeout()', key: TIMEOUT_OPTIONS, type: 2 },
  { decorator: '@Interval()', key: INTERVAL_OPTIONS, type: 3 },
] as const;

/** Returns the method's `@Cron()`, `@Interval()` or `@Timeout()` schedule, or `undefined` if it has none. */
export function scheduleOf(method: object): MethodSchedule | undefined {
  const type: unknown = Reflect.getMetadata(SCHEDULER_TYPE, method);
  if (typeof type !== 'number') return undefined;

  // Identify the decorator by its options key, because a release may renumber the types. The type number only breaks
  // the tie if the method has several schedule decorators.
  const applied = appliedTo(method);
  const active = applied.find((each) => each.type === type) ?? applied.at(0);
  if (active === undefined) return undefined;

  const [options, name] = [active.key, SCHEDULER_NAME].map((key): unknown => Reflect.getMetadata(key, method));
  return { decorator: active.decorator, options, name } as MethodSchedule;
}

/**
 * Nest only uses one schedule decorator per method. Returns the method's other ones, which Nest ignores. Two decorators
 * of the same kind cannot be detected, because the upper one overwrites the lower one's metadata.
 */
export function ignoredSchedulesOf(method: object): MethodSchedule['decorator'][] {
  const active = scheduleOf(method)?.decorator;
  return appliedTo(method).flatMap(({ decorator }) => (decorator === active ? [] : decorator));
}

function appliedTo(method: object): (typeof DECORATORS)[number][] {
  return DECORATORS.filter(({ key }) => Reflect.hasMetadata(key, method));
}

/**
 * Returns the `SchedulerRegistry` of each scheduler in the app. A registry is recognised by its methods, because a
 * minified bundle has no class names.
 *
 * @throws {RedisLockOptionsError} when the app has a scheduler whose registry lacks those methods. Without the
 *   registry, scheduled calls would be mistaken for manual calls, and would run on every replica.
 */
export function registriesOf(modules: ModulesContainer): readonly SchedulerRegistry[] {
  const providers = providersOf(modules);
  const hasScheduler = providers.some(({ token }) => token === OPTIONS_TOKEN);
  // Check the provider's token instead of its class: a test may have replaced the registry with a mock.
  if (hasScheduler && !providers.some(({ token }) => hasMethods(token, REGISTRY_LISTS))) {
    throw changedInternalError('@nestjs/schedule', 'SchedulerRegistry', 'tell a tick from a manual call');
  }

  return providers
    .filter(({ metatype }) => hasMethods(metatype, REGISTRY_LISTS))
    .map(({ instance }) => instance as SchedulerRegistry);
}

/**
 * True if the app has a scheduler that runs methods with this decorator. False, for example, in a unit test or a web
 * process without `ScheduleModule`, where only the app's own code calls them.
 */
export function runsSchedules(modules: ModulesContainer, decorator: MethodSchedule['decorator']): boolean {
  return registriesOf(modules).length > 0 && !isSwitchedOff(modules, decorator);
}

/** The option of `ScheduleModule` that switches each kind of job on or off. */
export const SWITCHES = { '@Cron()': 'cronJobs', '@Interval()': 'intervals', '@Timeout()': 'timeouts' } as const;

/**
 * True if the `ScheduleModule` options explicitly disable this kind of job, as in `cronJobs: false`. The scheduler also
 * treats `undefined` as off, but that may be an accident, such as an unset variable.
 */
export function isSwitchedOff(modules: ModulesContainer, decorator: MethodSchedule['decorator']): boolean {
  const switches = [...modules.values()]
    .flatMap(({ providers }) => providers.get(OPTIONS_TOKEN) ?? [])
    .map(({ instance }) => (instance as Readonly<Record<string, unknown>> | undefined)?.[SWITCHES[decorator]]);
  return switches.length > 0 && switches.every((each) => each === false);
}
