import type { ModulesContainer } from '@nestjs/core';
import { controllersAndProvidersOf, dependenciesOf, type InstanceWrapper } from '../../nest/reflection/discovery.js';
import { countSchedulers, type MethodSchedule } from '../../nest/reflection/schedule-metadata.js';

type TimerSchedule = Exclude<MethodSchedule, { readonly decorator: '@Cron()' }>;

/**
 * How many timers call an `@Interval()` or `@Timeout()` method for the same work. Each scheduler starts one for each
 * provider that has the method, except for a `useExisting` alias. But it only has one timer for each name.
 *
 * The count must not be too high, because a manual call would then be taken for a tick, and skipped.
 *
 * @param instances - the objects whose method has this schedule.
 */
export function countTimers(
  modules: ModulesContainer,
  schedule: TimerSchedule,
  instances: ReadonlySet<unknown>,
): number {
  const schedulers = countSchedulers(modules, schedule.decorator);
  if (schedule.name !== undefined) return schedulers;

  const providers = controllersAndProvidersOf(modules).filter((each) => instances.has(each.instance) && !each.isAlias);
  // Instances that may do different work each have to run, so the further timers stay manual calls.
  if (instances.size > 1 && mayDoDifferentWork(providers)) return 1;

  return schedulers * Math.max(1, providers.length);
}

/**
 * True for subclasses, for instances from factories or values, for instances that inject different providers, and for a
 * dynamic module that is registered twice.
 */
function mayDoDifferentWork(providers: readonly InstanceWrapper[]): boolean {
  const [first] = providers;
  const areAlike = first === undefined || providers.every((each) => isBuiltAlike(each, first));
  const hosts = [...new Set(providers.map(({ host }) => host))];
  const hostClasses = new Set(hosts.map((host) => host?.metatype));

  return !areAlike || hostClasses.size < hosts.length;
}

function isBuiltAlike(one: InstanceWrapper, other: InstanceWrapper): boolean {
  if (one.isNotMetatype || one.metatype !== other.metatype) return false;

  const [own, others] = [dependenciesOf(one), dependenciesOf(other)];
  return own.length === others.length && own.every((dependency, index) => dependency === others[index]);
}
