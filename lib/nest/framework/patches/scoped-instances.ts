import type { ModulesContainer } from '@nestjs/core';
import { changedInternalError } from '../reflection/changed-internal.js';
import { controllersAndProvidersOf, isObject, watchLookups, type InstanceWrapper } from '../reflection/discovery.js';

/**
 * Calls a listener with each instance of a request-scoped controller or provider, before Nest uses it.
 *
 * `@WithLock()` needs this when a constructor binds a locked handler (`this.pay = this.pay.bind(this)`). Nest reads the
 * guards from the bound function, so ../../with-lock/proxy-above.ts has to copy the metadata onto it. Singletons get
 * their copy at startup, but request-scoped instances are created later, and Nest has no hook for that. So this patches
 * `InstanceWrapper.getInstanceByContextId()`, through which Nest looks them up.
 *
 * The listener runs on every lookup, so it may see an instance several times. It also sees the empty placeholder
 * objects that Nest keeps for instances that it has not constructed yet.
 *
 * @param listenerFor - returns the listener for the class with this prototype, or `undefined` to skip the class.
 * @throws {RedisLockOptionsError} when Nest no longer has that method.
 */
export function watchScopedInstances(
  modules: ModulesContainer,
  listenerFor: (prototype: object) => ((instance: object) => void) | undefined,
): void {
  for (const wrapper of controllersAndProvidersOf(modules)) {
    const prototype: unknown = wrapper.metatype?.prototype;
    if (wrapper.isDependencyTreeStatic() || !isObject(prototype) || watchedWrappers.has(wrapper)) continue;

    const listener = listenerFor(prototype);
    if (listener === undefined) continue;

    watchedWrappers.add(wrapper);
    if (!watchLookups(wrapper, ({ instance }) => isObject(instance) && listener(instance))) {
      const purpose = 'keep the guards on the locked handlers of a request-scoped class';
      throw changedInternalError('@nestjs/core', 'InstanceWrapper.getInstanceByContextId()', purpose);
    }
  }
}

/** The wrappers that are already patched, so that a second call does not patch them again. */
const watchedWrappers = new WeakSet<InstanceWrapper>();
