import { Catch, Injectable, type ArgumentsHost, type ExceptionFilter } from '@nestjs/common';
import { ApplicationConfig, HttpAdapterHost, ModulesContainer } from '@nestjs/core';
import type { RedisLockError } from '../errors/redis-lock.error.js';
import { getCoreProvider } from './discovery.js';
import { answersOnPurpose, catches } from './nest-metadata.js';
import { reportRefusal, unhandledLockErrorIn } from './transports/error-responses.js';
import { transportOf } from './transports/transports.js';

/**
 * The errors of this package as they were thrown, and errors that a lost lock caused. Nest itself answers those that
 * already have the form of a transport.
 */
abstract class UnansweredLockError {
  static [Symbol.hasInstance](value: unknown): boolean {
    return unhandledLockErrorIn(value) !== undefined;
  }
}

/**
 * Answers the errors of this package that a handler throws, and those that a lost lock caused, but no others. Clients
 * get what `@WithLock()` answers for its own errors. The module registers the filter unless `exceptionFilter` is false.
 * Filters of the app for a class of this package come first, whether they are global or on a controller or method.
 *
 * A microservice that is connected to an app has the app's global filters only with `inheritAppConfig: true`.
 *
 * @publicApi
 */
@Injectable()
@Catch(UnansweredLockError)
export class RedisLockExceptionFilter implements ExceptionFilter<Error> {
  #others: readonly ExceptionFilter[] | undefined;

  /** Called by Nest. */
  constructor(
    private readonly modules: ModulesContainer,
    private readonly adapterHost: HttpAdapterHost,
  ) {}

  /** Called by Nest. */
  catch(error: Error, host: ArgumentsHost): unknown {
    const lockError = unhandledLockErrorIn(error) ?? (error as RedisLockError);
    const transport = transportOf(host);
    const own = transport?.name === 'ws' ? undefined : this.#filterFor(error);
    if (own !== undefined && answersOnPurpose(own, error, lockError)) return own.catch(error, host);
    reportRefusal(lockError);
    // A package that calls handlers in its own contexts knows what to do with an error.
    if (transport === undefined) throw error;
    const { httpAdapter } = this.adapterHost;
    return transport.respond(lockError, host, { httpAdapter, filterFor: (exception) => this.#filterFor(exception) });
  }

  /** The app's own filter for this exception: Nest asked this one before them. */
  #filterFor(exception: unknown): ExceptionFilter | undefined {
    this.#others ??= filtersOf(this.modules).filter((filter) => !(filter instanceof RedisLockExceptionFilter));
    return this.#others.find((filter) => catches(filter, exception));
  }
}

/**
 * Makes Nest ask the filter of this package before all other global ones. A filter for everything would not know what a
 * lock error is.
 */
export function putFilterFirst(
  modules: ModulesContainer,
  filter = filtersOf(modules).find((each) => each instanceof RedisLockExceptionFilter),
): void {
  if (filter !== undefined && filter !== filtersOf(modules)[0]) {
    getCoreProvider(modules, ApplicationConfig)?.useGlobalFilters(filter);
  }
}

/**
 * The global filters of the app, in the order in which Nest asks them. Request-scoped ones, which Nest asks before
 * these, are missing.
 */
function filtersOf(modules: ModulesContainer): readonly ExceptionFilter[] {
  return (getCoreProvider(modules, ApplicationConfig)?.getGlobalFilters() ?? []).toReversed();
}
