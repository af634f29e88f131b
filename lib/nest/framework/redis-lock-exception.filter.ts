import { Catch, Injectable, type ArgumentsHost, type ExceptionFilter } from '@nestjs/common';
import { HttpAdapterHost, ModulesContainer } from '@nestjs/core';
import type { RedisLockError } from '../../api/errors/redis-lock.error.js';
import { logUnlessLogged } from './messages/unhandled-log.js';
import { configOf } from './reflection/discovery.js';
import { handlesDeliberately, catches } from './reflection/nest-metadata.js';
import { logErrorResponse, unhandledLockErrorIn } from './transports/error-responses.js';
import { isGrpcCall } from './transports/grpc-call.js';
import { transportOf } from './transports/transports.js';

/**
 * Lets `@Catch()` match by a predicate. It matches lock errors as they were thrown, and errors that a lost lock caused.
 * Errors that already have the form of a transport are left to Nest.
 */
abstract class UnhandledLockError {
  static [Symbol.hasInstance](value: unknown): boolean {
    return unhandledLockErrorIn(value) !== undefined;
  }
}

/**
 * Handles only the lock errors that a handler throws, and errors caused by a lost lock. The module registers the filter
 * unless `exceptionFilter` is false. Your filters for this package's error classes take precedence.
 *
 * @publicApi
 */
@Injectable()
@Catch(UnhandledLockError)
export class RedisLockExceptionFilter implements ExceptionFilter<Error> {
  #appFilters: readonly ExceptionFilter[] | undefined;

  /** Called by Nest. */
  constructor(
    private readonly modules: ModulesContainer,
    private readonly adapterHost: HttpAdapterHost,
  ) {}

  /** Called by Nest. */
  catch(error: Error, host: ArgumentsHost): unknown {
    const lockError = unhandledLockErrorIn(error) ?? (error as RedisLockError);
    const transport = transportOf(host);

    // Global filters do not apply to gateways.
    const appFilter = transport?.name === 'ws' ? undefined : this.#filterFor(error);
    const isHandledByApp = appFilter !== undefined && handlesDeliberately(appFilter, error, lockError);
    if (isHandledByApp) return appFilter.catch(error, host);

    logErrorResponse(lockError);
    const isMessage = transport?.name === 'rpc' && !host.getArgs().some(isGrpcCall);
    if (isMessage) logUnlessLogged(lockError);

    // No known transport: another package, such as a queue, called the handler. Let that package handle the error.
    if (transport === undefined) throw error;

    const { httpAdapter } = this.adapterHost;
    return transport.respond(lockError, host, { httpAdapter, filterFor: (exception) => this.#filterFor(exception) });
  }

  /** Finds the global filter of the app that Nest would have chosen if this one did not come first. */
  #filterFor(exception: unknown): ExceptionFilter | undefined {
    this.#appFilters ??= filtersOf(this.modules).filter((filter) => !(filter instanceof RedisLockExceptionFilter));
    return this.#appFilters.find((filter) => catches(filter, exception));
  }
}

/**
 * Gives this package's filter precedence over all other global filters. Otherwise a catch-all filter of the app would
 * receive lock errors, and treat them as unknown errors.
 */
export function putFilterFirst(
  modules: ModulesContainer,
  filter = filtersOf(modules).find((each) => each instanceof RedisLockExceptionFilter),
): void {
  if (filter !== undefined && filter !== filtersOf(modules)[0]) {
    configOf(modules)?.useGlobalFilters(filter);
  }
}

/**
 * The global filters in the order in which Nest tries them: the last one registered comes first. Request-scoped
 * filters, which Nest tries even earlier, are not listed.
 */
function filtersOf(modules: ModulesContainer): readonly ExceptionFilter[] {
  return (configOf(modules)?.getGlobalFilters() ?? []).toReversed();
}
