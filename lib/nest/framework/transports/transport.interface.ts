import type { ArgumentsHost, ExceptionFilter, ExecutionContext } from '@nestjs/common';
import type { HttpAdapterHost } from '@nestjs/core';
import type { RedisLockError } from '../../../api/errors/redis-lock.error.js';
import type { LockKeyContext } from '../../../api/interfaces/with-lock-options.interface.js';

/** The first segment of a key template's placeholder, such as `params` in `{params.id}`. Each transport has its own. */
export interface KeyRoot {
  /**
   * The kind of the handler parameters that receive this value, as `parametersOf()` reports it. Sources:
   * RouteParamtypes, RpcParamtype, WsParamtype and GqlParamtype.
   */
  readonly parameter?: string;
  /**
   * True if the client controls the value's shape. Arrays in it are then rejected as key parts, because `?id=1&id=1`
   * must not bypass the lock for `?id=1`.
   */
  readonly isFromClient?: boolean;
  /** The fields that the route or schema declares for this call. A client cannot send any others. */
  namesIn?(execution: ExecutionContext): readonly string[] | undefined;
  /** Whether a template may use the root by itself, as in `{ip}`. Otherwise it has to name a field. */
  readonly isValue?: boolean;
}

/** What responses, sockets and gRPC calls have in common. */
export interface Closable {
  readonly destroyed?: boolean;
  /** An HTTP/2 response has no `destroyed` property, so `stream.destroyed` is used instead. */
  readonly stream?: { readonly destroyed: boolean };
  once(event: 'close', listener: () => void): unknown;
}

/** What the exception filter passes to a transport, so that it can respond through the app's own filters. */
export interface AppFilters {
  /** The first filter of the app that catches the exception. */
  filterFor(exception: unknown): ExceptionFilter | undefined;
  readonly httpAdapter: HttpAdapterHost['httpAdapter'];
}

/** One of Nest's transports: how to recognise its handlers, what keys can be made of, and how errors reach clients. */
export interface Transport {
  readonly name: Exclude<LockKeyContext['transport'], 'call'>;
  /** The metadata keys that mark a handler. A handler has all of them. */
  readonly handlerMarks: readonly string[];
  readonly keyRoots: Readonly<Record<string, KeyRoot>>;
  /** The `data` of a `LockKeyContext`. */
  dataOf(execution: ExecutionContext): unknown;
  /** Returns what closes when the client disconnects, or `undefined` if the transport hides that. */
  connectionOf(execution: ExecutionContext): Closable | undefined;
  /** Whether the client has disconnected. Default: whether the result of `connectionOf()` is destroyed. */
  hasClientLeft?(execution: ExecutionContext): boolean;
  /** Converts a lock error into the exception to throw. Returns the error itself if only the filter can respond. */
  toException(error: RedisLockError, host: ArgumentsHost): unknown;
  /** Responds to a lock error on behalf of the exception filter. */
  respond(error: RedisLockError, host: ArgumentsHost, app: AppFilters): unknown;
}
