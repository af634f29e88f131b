/*
 * Makes locked methods that return an Observable work as Nest *callbacks*: `@Cron()` methods, event listeners, queue
 * processors and lifecycle hooks. Under `@WithLock()`, the method body only runs once the Observable is subscribed to.
 * Nest never subscribes to a callback's result, so adding the lock would stop the body from running. A wrapper
 * therefore subscribes on Nest's behalf.
 *
 * The wrapper cannot subscribe on every call, because the app may call the method too, and subscribe later. The only
 * sign of a call from Nest is that Nest awaits the result, so the wrapper subscribes on `await`. Nest does not even
 * await some callbacks, such as `handleConnection()`. For those, the wrapper subscribes after a microtask.
 *
 * The wrapper goes outside all other decorators, because they may await the result too, or add operators to it.
 */
import type { ModulesContainer } from '@nestjs/core';
import { defer, isObservable, lastValueFrom, type Observable } from 'rxjs';
import { lockErrorOf } from '../../api/errors/lock-error-of.js';
import { inMicrotask } from '../../util/time/real-time.js';
import { lockLog } from '../events/redis-lock.logger.js';
import { logUnhandled } from '../framework/messages/unhandled-log.js';
import { isListener, resultUseOf, type ResultUse } from '../framework/reflection/callbacks.js';
import { findMethod, methodHostsOf, prototypesOf } from '../framework/reflection/discovery.js';
import { originalOf, replacementOf, type ApplyTrap } from '../framework/reflection/replacement.js';
import { CallbackRun } from './direct/callback-run.js';
import { subscriptionCountOf } from './direct/subscriber-watch.js';
import { WatchedObservable } from './direct/watched-observable.js';
import { expectedInContext } from './handler/expected-call.js';
import { lockedMethodsOfClass, type LockedMethod } from './method/locked-method.js';

const observableMethods = new WeakSet<LockedMethod>();

/** The methods that are already wrapped, by prototype. A second app in the process must not wrap them again. */
const wrapped = new WeakMap<object, object[]>();

/**
 * Registers a locked method that returns an Observable. If Nest will call it without subscribing, as with `@Cron()`,
 * the method gets a wrapper that subscribes.
 */
export function registerObservableMethod(owner: object, method: LockedMethod): void {
  observableMethods.add(method);
  // Wait one microtask, so that other decorators, such as `@Cron()`, have been applied. Our scan of the providers at
  // startup could miss this class: it runs in the lock module's constructor, when a `useFactory` provider may not exist
  // yet.
  inMicrotask(() => wrapIfCallback(owner, method));
}

/**
 * Handles subclasses at startup. A subclass may override a locked Observable method and add `@Cron()`, for example.
 * Nest then calls the method without subscribing, so this gives the subclass a wrapper that subscribes.
 */
export function wrapInheritedCallbacks(modules: ModulesContainer): void {
  for (const host of methodHostsOf(modules)) {
    const inherited = prototypesOf(host).flatMap(lockedMethodsOfClass);
    for (const method of inherited.filter((each) => observableMethods.has(each))) wrapIfCallback(host, method);
  }
}

function wrapIfCallback(host: object, { propertyKey, target }: LockedMethod): void {
  const called = findMethod(host, propertyKey);
  if (called === undefined || isWrapped(host, called)) return;

  const use = resultUseOf(host.constructor, propertyKey, called);
  if (use === undefined) return;

  const locks = [host, ...prototypesOf(host)]
    .flatMap(lockedMethodsOfClass)
    .filter((each) => each.propertyKey === propertyKey);
  const countSubscriptions = (): number => locks.reduce((sum, each) => sum + subscriptionCountOf(each), 0);
  const listens = isListener(host.constructor, propertyKey, called);
  const onError = (error: unknown): void => {
    if (listens && lockErrorOf(error) !== undefined) logUnhandled('listenerRefused', target, error);
    else lockLog.callbackFailed(target, error);
  };
  // Wraps an Observable so that it runs even though Nest never subscribes. An async decorator may have subscribed after
  // the call returned, too late for `apply()` to notice. In that case, the Observable is returned unchanged.
  const adapt = (result: unknown): unknown =>
    isObservable(result) && !WatchedObservable.wasSubscribed(result)
      ? resultForNest(target, result, use, onError)
      : result;

  const apply: ApplyTrap = (decorated, self, args) => {
    const isRequest = locks.some((each) => expectedInContext(each) !== undefined);
    const earlierSubscriptions = countSubscriptions();
    const result: unknown = Reflect.apply(decorated, self, args);

    // We need not subscribe in two cases: the call is for a request, so Nest will subscribe, or another decorator has
    // already subscribed during the call.
    const hasSubscriber = isRequest || countSubscriptions() > earlierSubscriptions;
    if (hasSubscriber) return result;
    return result instanceof Promise ? result.then(adapt) : adapt(result);
  };

  wrapped.getOrInsert(host, []).push(originalOf(called));
  const value = replacementOf(called, { apply });
  Reflect.defineProperty(host, propertyKey, { value, writable: true, configurable: true });
}

function isWrapped(host: object, called: object): boolean {
  return [host, ...prototypesOf(host)].some((each) => wrapped.get(each)?.includes(originalOf(called)));
}

function resultForNest(
  target: string,
  result: Observable<unknown>,
  use: ResultUse,
  onError: (error: unknown) => void,
): Observable<unknown> {
  if (use === 'needs the outcome') {
    const then: Promise<unknown>['then'] = (onValue, onError) =>
      lastValueFrom(result, { defaultValue: undefined }).then(onValue, onError);
    const copy = defer(() => result);
    return Object.assign(copy, { then });
  }

  const run = new CallbackRun(target, result, onError);
  if (use === 'ignores') inMicrotask(() => run.onAwait());
  return new WatchedObservable(run);
}
