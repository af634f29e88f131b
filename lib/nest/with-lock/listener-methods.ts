/*
 * Finds the locked methods that are listeners, and keeps their lock errors from ending the process.
 *
 * Nest drops the promise of most listeners, so a rejection would be unhandled. A wrapper therefore logs each lock
 * error, and marks that rejection as handled. A caller that awaits the promise still gets the error. The app's own
 * errors stay unhandled, as they are without the lock. A queue does get its processor's errors, so processor-call.ts
 * handles those.
 *
 * The wrapper goes outside all other decorators, because each of them may return a promise of its own.
 */
import { lockErrorOf } from '../../api/errors/lock-error-of.js';
import { inMicrotask } from '../../util/time/real-time.js';
import { logLastUnhandled, logUnhandled } from '../framework/messages/unhandled-log.js';
import type { AppLifecycle } from '../framework/patches/app-lifecycle.js';
import { isListener, isProcessor } from '../framework/reflection/callbacks.js';
import { findMethod, methodHostsOf, prototypesOf } from '../framework/reflection/discovery.js';
import { originalOf, replacementOf, type ApplyTrap } from '../framework/reflection/replacement.js';
import { ignoreFailure } from '../framework/reflection/thenable.js';
import { handlesEvents } from '../framework/transports/rpc.transport.js';
import { isListenerCall, markAsListener, type ListenerKind } from './call/listener-options.js';
import { expectedInContext } from './handler/expected-call.js';
import { lockedMethodsOfClass, type LockedMethod } from './method/locked-method.js';
import { callProcessor } from './processor-call.js';

/** The methods that are already wrapped, by prototype. A second app in the process must not wrap them again. */
const wrapped = new WeakMap<object, Set<object>>();

/** Prevents logging an error twice. If a listener overrides another one and calls it, an error passes both wrappers. */
const loggedErrors = new WeakSet<object>();

/**
 * Prepares the method if it is a listener. This waits one microtask, until the other decorators have been applied. The
 * scan at startup could miss the class, because a `useFactory` provider may not exist yet.
 */
export function prepareIfListener(owner: object, method: LockedMethod): void {
  inMicrotask(() => prepare(owner, method));
}

/** Handles subclasses at startup. An inherited method may only become a listener there, as in a gateway. */
export function prepareListeners(app: AppLifecycle): void {
  for (const host of methodHostsOf(app.modules)) {
    for (const method of [host, ...prototypesOf(host)].flatMap(lockedMethodsOfClass)) {
      if (prepare(host, method) === 'listener') app.afterClose(logLastUnhandled);
    }
  }
}

function prepare(host: object, method: LockedMethod): 'listener' | 'other' {
  const called = findMethod(host, method.propertyKey);
  if (called === undefined || method.isJob === true) return 'other';

  if (!isListener(host.constructor, method.propertyKey, called)) return 'other';

  const kind = isProcessor(host.constructor, method.propertyKey, called) ? 'processor' : 'event listener';
  markAsListener(method, host, kind);
  // Nest handles the errors of an `@EventPattern()` handler, and its `Delivery` logs them.
  if (!handlesEvents(called)) wrap(host, method, kind);
  return 'listener';
}

function logOnce({ target }: LockedMethod, error: unknown): void {
  if (!loggedErrors.has(error as object)) logUnhandled('listenerRefused', target, error);
  loggedErrors.add(error as object);
}

function wrap(host: object, method: LockedMethod, kind: ListenerKind): void {
  const { propertyKey } = method;
  // Wrap an inherited method on the prototype that defines it. A wrapper on the subclass would hide that method from
  // the startup checks.
  const owner = [host, ...prototypesOf(host)].find((each) => Object.hasOwn(each, propertyKey)) ?? host;
  const called = findMethod(owner, propertyKey);
  if (called === undefined || wrapped.get(owner)?.has(originalOf(called)) === true) return;

  const apply: ApplyTrap = (decorated, self, args) => {
    // The method may also be a route, or an ordinary method of a sibling class. Its caller then gets the error.
    const isCallback = expectedInContext(method) === undefined && isListenerCall({ method, self });
    if (isCallback && kind === 'processor') {
      return callProcessor({ method, self, args }, (given) => Reflect.apply(decorated, self, given));
    }

    const result: unknown = Reflect.apply(decorated, self, args);
    if (!isCallback || !(result instanceof Promise)) return result;

    const returned: Promise<unknown> = result.catch((error: unknown) => {
      if (lockErrorOf(error) !== undefined) {
        ignoreFailure(returned);
        logOnce(method, error);
      }
      throw error;
    });
    return returned;
  };

  wrapped.getOrInsert(owner, new Set()).add(originalOf(called));
  const value = replacementOf(called, { apply });
  Reflect.defineProperty(owner, propertyKey, { value, writable: true, configurable: true });
}
