import { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import type { AppLifecycle } from '../../framework/patches/app-lifecycle.js';
import { canIntercept } from '../../framework/reflection/discovery.js';
import { graphql, isSubscription } from '../../framework/transports/graphql.transport.js';
import { transportsOf } from '../../framework/transports/transports.js';
import { noServiceError } from '../direct/find-lock-service.js';
import { WithLockInterceptor } from '../handler/with-lock.interceptor.js';
import type { TransportName } from '../key/key-template.js';
import { decoratedMethods, type DecoratedMethod } from '../method/decorated-methods.js';
import { decoratorOf, lockedMethodsOf, type LockedMethod } from '../method/locked-method.js';
import { ScheduleCheck } from './schedule-check.js';

/**
 * The ways in which a method may be called if it has no known handler decorator, such as `@Get()`. The app can call it
 * directly (`'call'`). A third-party decorator may also have made it an RPC, WebSocket or GraphQL handler.
 */
const CALLERS_OF_UNMARKED_METHODS: readonly TransportName[] = ['call', 'rpc', 'ws', 'graphql'];

/**
 * Checks all decorated methods at startup, and warns once about each lock that is probably a mistake.
 *
 * @throws {RedisLockOptionsError} when:
 *   - a key template uses a part that the method's calls never have, such as `{params.id}` outside HTTP;
 *   - the method is a GraphQL subscription;
 *   - a scheduled method would run on every replica, or never;
 *   - a factory created the instance, and the app lacks the lock service that it needs.
 */
export function checkMethods(app: AppLifecycle): void {
  const warned = new Set<LockedMethod>();
  const schedules = new ScheduleCheck(app);

  for (const decorated of decoratedMethods(app.modules)) {
    const { method, called, object } = decorated;
    const { target } = method;
    if (app.serviceNamed(method.policy.name) === undefined && app.has(object)) throw noServiceError(method);
    if (isSubscription(called)) {
      throw decoratorError(
        `${decoratorOf(method)} on ${target} cannot lock a subscription, which would outlast its lock. ` +
          'Acquire the lock in the method, with RedisLockService.',
      );
    }

    const transports = transportsOf(called);
    // A decorator above `@WithLock()` may have replaced the handler without copying its metadata. Nest then does not
    // run our interceptor, so the key cannot read the request. Check the key as for an ordinary method call.
    const isHidden = transports.length > 0 && !lockedMethodsOf(called).includes(method);
    if (isHidden) checkParts(method, ['call']);
    else checkParts(method, transports.length > 0 ? transports.map(({ name }) => name) : CALLERS_OF_UNMARKED_METHODS);

    if (warned.has(method)) continue;
    warned.add(method);
    schedules.check(decorated);
    if (isHidden) lockLog.hiddenFromNest(target, decoratorOf(method));
    else if (isUninterceptedResolver(app, decorated)) lockLog.resolverFromFactory(target, decoratorOf(method));
  }
}

/**
 * Checks that at least one kind of call in `callers` provides every part of the key template. For example, only an HTTP
 * request has `{params.id}`.
 *
 * @throws {RedisLockOptionsError} when none does.
 */
function checkParts({ keys, target }: LockedMethod, callers: readonly TransportName[]): void {
  const missing = callers.map((name) => keys.parts.find(({ transports }) => !transports.includes(name)));
  if (missing.includes(undefined)) return;

  const message =
    `@WithLock() on ${target} uses {${missing[0]?.text ?? ''}}, which calls to this method never have. ` +
    'Use an argument of the method, such as {0} or {0.id}, or a key function. ' +
    'If there is a decorator between @WithLock() and the route decorator, put @WithLock() above it, ' +
    'together with all other decorators below it: it would hide a guard too.';
  throw decoratorError(message);
}

/**
 * True for a GraphQL resolver on which Nest will not run `WithLockInterceptor`.
 *
 * Nest finds a module's interceptors by scanning its classes, and skips `useFactory` and `useValue` providers. A
 * resolver provided that way only gets our interceptor if another class in the module also has a locked method.
 */
function isUninterceptedResolver(app: AppLifecycle, { called, object }: DecoratedMethod): boolean {
  const isResolverFromFactory = transportsOf(called).includes(graphql) && app.has(object);
  return isResolverFromFactory && !canIntercept(app.modules, object, WithLockInterceptor);
}

function decoratorError(message: string): RedisLockOptionsError {
  return new RedisLockOptionsError({ option: '@WithLock()', message });
}
