import type { ModulesContainer } from '@nestjs/core';
import { methodsOf, replaceMethod, type ClassMethod } from '../../framework/reflection/discovery.js';
import { interceptorsOf, setInterceptors } from '../../framework/reflection/nest-metadata.js';
import { isReplacement, originalOf, shareMetadata } from '../../framework/reflection/replacement.js';
import { chainEndInterceptor } from '../compat/deferred-work.js';
import { carryToProxy } from '../handler/other-decorators.js';
import { expectAgainInterceptor } from '../handler/other-interceptors.js';
import { WithLockInterceptor } from '../handler/with-lock.interceptor.js';
import { tryClaim } from '../lock-proxy.js';
import { decoratedMethods, isHandler } from '../method/decorated-methods.js';
import { LOCKED_METHODS, lockedMethodsOf, type LockedMethod } from '../method/locked-method.js';

/**
 * Finishes setting up the locked methods, now that the decorators above `@WithLock()` have run too. It syncs their
 * metadata, and adds our helper interceptors and wrappers where needed. Call it before Nest registers the routes.
 */
export function completeMethods(modules: ModulesContainer): void {
  for (const found of methodsOf(modules)) {
    const [, , method] = found;
    const [topmost] = lockedMethodsOf(method);
    if (topmost === undefined) continue;

    shareMetadata(method, LOCKED_METHODS);
    encloseInterceptors(method);

    const isWrappedByDecorator = originalOf(method) !== originalOf(topmost.original);
    if (isWrappedByDecorator && isHandler(method)) addCarrier(found, topmost);
  }
}

/**
 * Syncs the metadata between each original method and its proxy again, once the app has started. A decorator below
 * `@WithLock()` may keep a reference to the original, and add metadata to it in a lifecycle hook.
 */
export function shareLateMetadata(modules: ModulesContainer): void {
  for (const { called } of decoratedMethods(modules)) shareMetadata(called, LOCKED_METHODS);
}

/**
 * Adds helper interceptors to a handler that has other interceptors besides `WithLockInterceptor`:
 *
 * - If some run before ours, `chainEndInterceptor` goes first in the list. It tells us when they have finished.
 * - If some run after ours, `expectAgainInterceptor` goes last. They may retry or queue the handler, so this helper
 *   restores the request's async context.
 */
function encloseInterceptors(method: object): void {
  // Remove our helper interceptors first: another app in this process may have added them to the same class.
  const given = interceptorsOf(method).filter(
    (each) => each !== chainEndInterceptor && each !== expectAgainInterceptor,
  );

  const outermost = given.at(0) === WithLockInterceptor ? [] : [chainEndInterceptor];
  const innermost = given.at(-1) === WithLockInterceptor ? [] : [expectAgainInterceptor];
  setInterceptors(method, [...outermost, ...given, ...innermost]);
}

/** The handlers that are already wrapped. A second app in the same process must not wrap them again. */
const carried = new WeakSet<object>();

/**
 * Wraps a handler so that its calls get an extra argument, the carrier, which identifies the request. Decorators above
 * `@WithLock()` may lose the request's async context, but they pass the arguments on (../handler/other-decorators.ts).
 */
function addCarrier(found: ClassMethod, topmost: LockedMethod): void {
  const [, , method] = found;
  if (isReplacement(method) && carried.has(originalOf(method))) return;
  carried.add(originalOf(method));

  replaceMethod(found, (decorated, self, given) => {
    const run = (args: readonly unknown[]): unknown => Reflect.apply(decorated, self, args);
    const { expected, args } = tryClaim(topmost, given);
    return expected === undefined ? run(args) : carryToProxy(expected, args, run);
  });
}
