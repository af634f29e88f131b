import type { ModulesContainer } from '@nestjs/core';
import { controllersAndProvidersOf, isObject, type InstanceWrapper } from '../reflection/discovery.js';

/**
 * Passes the instances of request-scoped classes to a listener, before Nest uses them. It may get an instance several
 * times, and also gets the empty objects that stand for missing instances.
 *
 * @param listenerFor - gets the prototype of each such class, and returns `undefined` if the class is of no interest.
 */
export function watchScopedInstances(
  modules: ModulesContainer,
  listenerFor: (prototype: object) => ((instance: object) => void) | undefined,
): void {
  for (const wrapper of controllersAndProvidersOf(modules)) {
    const prototype: unknown = wrapper.metatype?.prototype;
    if (wrapper.isDependencyTreeStatic() || !isObject(prototype) || watchedWrappers.has(wrapper)) continue;

    const listener = listenerFor(prototype);
    const { getInstanceByContextId } = wrapper as Partial<InstanceWrapper>;
    if (listener === undefined || getInstanceByContextId === undefined) continue;

    watchedWrappers.add(wrapper);
    wrapper.getInstanceByContextId = (...context) => {
      const host = getInstanceByContextId.apply(wrapper, context);
      if (isObject(host.instance)) listener(host.instance);
      return host;
    };
  }
}

const watchedWrappers = new WeakSet<InstanceWrapper>();
