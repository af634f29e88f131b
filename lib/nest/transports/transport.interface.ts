import type { ArgumentsHost, ExceptionFilter, ExecutionContext } from '@nestjs/common';
import type { HttpAdapterHost } from '@nestjs/core';
import type { RedisLockError } from '../../errors/redis-lock.error.js';
import type { LockKeyContext } from '../../interfaces/with-lock-options.interface.js';

/** Something that a key template can name in the calls of a transport, such as `params` in `{params.id}`. */
export interface KeyRoot {
  /**
   * The number by which Nest knows parameters that get this value through pipes. Sources: RouteParamtypes,
   * RpcParamtype, WsParamtype and GqlParamtype.
   */
  readonly parameter?: string;
  /** Whether clients choose its form. Lists in it are refused: `?id=1&id=1` must not get past the lock of `?id=1`. */
  readonly isFromClient?: boolean;
  /** The fields that the app knows in this call, if it declares them. A client cannot send any other. */
  namesIn?(execution: ExecutionContext): readonly string[] | undefined;
  /** Whether it can be a value by itself. A template has to name a field of any other root. */
  readonly isValue?: boolean;
}

/** The property of a connection with what to call when it closes. */
export const CLOSE_CALLBACKS = Symbol('nestjs-redis-lock:close-callbacks');

/** What responses, sockets and gRPC calls have in common. */
export interface Closable {
  readonly destroyed: boolean;
  [CLOSE_CALLBACKS]?: Set<() => void>;
  once(event: 'close', listener: () => void): unknown;
  off?(event: 'close', listener: () => void): unknown;
}

/** What the exception filter knows of its app. */
export interface AppFilters {
  /** The first filter of the app that catches the exception. */
  filterFor(exception: unknown): ExceptionFilter | undefined;
  readonly httpAdapter: HttpAdapterHost['httpAdapter'];
}

/** One of Nest's transports: how it marks its handlers, what keys can be made of, and what its clients get. */
export interface Transport {
  readonly name: Exclude<LockKeyContext['transport'], 'call'>;
  /** The metadata of handlers. A handler has all of it. */
  readonly handlerMarks: readonly string[];
  readonly keyRoots: Readonly<Record<string, KeyRoot>>;
  /** The `data` of a `LockKeyContext`. */
  dataOf(execution: ExecutionContext): unknown;
  /** What closes when the client disconnects; `undefined` if the transport does not show it. */
  connectionOf(execution: ExecutionContext): Closable | undefined;
  /**
   * The exception that `@WithLock()` throws for a lock error; the error itself when the exception filter has to answer.
   */
  toException(error: RedisLockError, host: ArgumentsHost): unknown;
  /** Answers a lock error in the exception filter. */
  respond(error: RedisLockError, host: ArgumentsHost, app: AppFilters): unknown;
}
