import type { NestInterceptor } from '@nestjs/common';
// Before 7.2 rxjs itself has no operators.
import { catchError } from 'rxjs/operators';
import { classesOf, methodsOf } from './discovery.js';
import { putFilterFirst, type RedisLockExceptionFilter } from './redis-lock-exception.filter.js';
import { lockedMethodsOf } from '../with-lock/locked-method.js';
import type { AppLifecycle } from './app-lifecycle.js';
import { handlesDeliberately, EVENT_STREAM, FILTERS, INTERCEPTORS, getMetadataList } from './nest-metadata.js';
import { unhandledLockErrorIn } from './transports/error-responses.js';
import { mapErrorsOfFieldResolvers } from './transports/graphql.transport.js';
import { handlesEvents } from './transports/rpc.transport.js';
import { toTransportError, transportsOf } from './transports/transports.js';
import { addToGateways } from './transports/ws.transport.js';

/** Gives lock errors the form of the transport before Nest looks for a filter, unless one is for the error itself. */
const translatingInterceptor: NestInterceptor = {
  intercept: (execution, next) =>
    next.handle().pipe(
      catchError(async (error: unknown) => {
        const filters = [execution.getHandler(), execution.getClass()].flatMap((place) =>
          getMetadataList(place, FILTERS),
        );
        const isAnswered = filters.some((filter) =>
          handlesDeliberately(filter as object, error, unhandledLockErrorIn(error)),
        );
        throw isAnswered ? error : await toTransportError(execution, error);
      }),
    ),
};

/**
 * Makes handlers answer lock errors in the form of their transport, also where Nest does not ask the global filter.
 *
 * @param filter - `undefined` when the options of the lock module say `exceptionFilter: false`.
 */
export function installErrorMapping(app: AppLifecycle, filter: RedisLockExceptionFilter | undefined): void {
  const { modules } = app;
  mapErrorsOfFieldResolvers(modules, (resolver) => filter !== undefined || lockedMethodsOf(resolver).length > 0);
  if (filter !== undefined) {
    app.isAnswering = true;
    putFilterFirst(modules, filter);
  }
  /** Filters of a class or a handler come first, and expect exceptions of Nest. */
  const translateFor = (place: object, isWanted: boolean): void => {
    // Another app of this process may have added it.
    const others = getMetadataList(place, INTERCEPTORS).filter((interceptor) => interceptor !== translatingInterceptor);
    // Above those of the app, which get the errors as they were thrown.
    const own = app.isAnswering && isWanted ? [translatingInterceptor] : [];
    Reflect.defineMetadata(INTERCEPTORS, [...own, ...others], place);
  };
  for (const type of classesOf(modules)) translateFor(type, Reflect.hasMetadata(FILTERS, type));
  for (const [, , method] of methodsOf(modules)) {
    if (transportsOf(method).length === 0) continue;
    // For server-sent events, Nest asks no filter once the stream has begun. A filter does not see whether a message is
    // an event, which has no answer.
    const isSpecial = [FILTERS, EVENT_STREAM].some((key) => Reflect.hasMetadata(key, method)) || handlesEvents(method);
    translateFor(method, isSpecial);
  }
  if (filter !== undefined) addToGateways(modules, filter);
}
