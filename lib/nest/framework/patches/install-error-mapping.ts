import type { ExecutionContext, NestInterceptor } from '@nestjs/common';
import { EXCEPTION_FILTERS_METADATA } from '@nestjs/common/constants.js';
// Before 7.2, rxjs exports its operators only from this path.
import { catchError } from 'rxjs/operators';
import { putFilterFirst, type RedisLockExceptionFilter } from '../redis-lock-exception.filter.js';
import { classesOf, methodsOf } from '../reflection/discovery.js';
import {
  getMetadataList,
  handlesDeliberately,
  interceptorsOf,
  isEventStream,
  setInterceptors,
} from '../reflection/nest-metadata.js';
import { unhandledLockErrorIn } from '../transports/error-responses.js';
import { mapErrorsOfFieldResolvers } from '../transports/graphql.transport.js';
import { handlesEvents } from '../transports/rpc.transport.js';
import { toTransportError, transportsOf } from '../transports/transports.js';
import { addToGateways } from '../transports/ws.transport.js';
import type { AppLifecycle } from './app-lifecycle.js';

/** The apps in which at least one lock module has its exception filter turned on. */
const appsWithFilter = new WeakSet<AppLifecycle>();

/**
 * Makes handlers respond to lock errors in the form of their transport: through the global exception filter, and by
 * other means where Nest bypasses that filter. Each lock module of the app calls this once.
 *
 * @param filter - `undefined` if the lock module has `exceptionFilter: false`.
 * @param isLocked - whether a method has `@WithLock()`. Errors of such field resolvers are mapped without a filter too.
 */
export function installErrorMapping(
  app: AppLifecycle,
  filter: RedisLockExceptionFilter | undefined,
  isLocked: (method: object) => boolean,
): void {
  const { modules } = app;
  mapErrorsOfFieldResolvers(modules, (resolver) => filter !== undefined || isLocked(resolver));

  if (filter !== undefined) {
    appsWithFilter.add(app);
    putFilterFirst(modules, filter);
  }

  const isOn = appsWithFilter.has(app);
  for (const type of classesOf(modules)) {
    updateInterceptor(type, { isNeeded: isOn && hasOwnFilters(type) });
  }
  for (const [, , method] of methodsOf(modules)) {
    const isHandler = transportsOf(method).length > 0;
    if (isHandler) updateInterceptor(method, { isNeeded: isOn && escapesGlobalFilter(method) });
  }

  if (filter !== undefined) addToGateways(modules, filter);
}

/**
 * True if the class or handler has `@UseFilters()`. Those filters run before our global one, and expect Nest's
 * exceptions rather than raw lock errors.
 */
function hasOwnFilters(target: object): boolean {
  return Reflect.hasMetadata(EXCEPTION_FILTERS_METADATA, target);
}

/**
 * True if the global filter cannot handle this handler's lock errors, so an interceptor has to convert them. The
 * handler's own filters take precedence. Nest calls no filter once an `@Sse()` stream has started. And a filter cannot
 * see that a message was an event, which must get no response.
 */
function escapesGlobalFilter(handler: object): boolean {
  return hasOwnFilters(handler) || isEventStream(handler) || handlesEvents(handler);
}

/** Adds or removes the interceptor. Apps of one process share their classes, so another app may have added it. */
function updateInterceptor(target: object, { isNeeded }: { readonly isNeeded: boolean }): void {
  const others = interceptorsOf(target).filter((interceptor) => interceptor !== errorMappingInterceptor);
  // Ours goes outermost, so that the app's interceptors still see the unconverted errors.
  setInterceptors(target, isNeeded ? [errorMappingInterceptor, ...others] : others);
}

/** Converts lock errors into exceptions of the transport before Nest searches for a filter. */
const errorMappingInterceptor: NestInterceptor = {
  intercept: (execution, next) =>
    next.handle().pipe(
      catchError(async (error: unknown) => {
        throw isHandledByApp(execution, error) ? error : await toTransportError(execution, error);
      }),
    ),
};

function isHandledByApp(execution: ExecutionContext, error: unknown): boolean {
  const targets = [execution.getHandler(), execution.getClass()];
  const filters = targets.flatMap((target) => getMetadataList(target, EXCEPTION_FILTERS_METADATA));
  return filters.some((filter) => handlesDeliberately(filter as object, error, unhandledLockErrorIn(error)));
}
