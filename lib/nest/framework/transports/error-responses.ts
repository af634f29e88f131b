import { HttpStatus } from '@nestjs/common';
import { hasInterrupted } from '../../../api/errors/interrupted-work.js';
import { lockErrorOf } from '../../../api/errors/lock-error-of.js';
import { isBug } from '../../../api/errors/lock-key.error.js';
import { hide, markAs, type RedisLockError, type RedisLockErrorCode } from '../../../api/errors/redis-lock.error.js';
import { lockLog } from '../../events/redis-lock.logger.js';

/** The gRPC status codes that clients can get. Source: https://grpc.io/docs/guides/status-codes/ */
export enum GrpcStatus {
  INVALID_ARGUMENT = 3,
  FAILED_PRECONDITION = 9,
  ABORTED = 10,
  INTERNAL = 13,
  UNAVAILABLE = 14,
}

type ErrorResponse = { readonly status: HttpStatus; readonly grpc: GrpcStatus; readonly message: string };

const BAD_REQUEST = { status: HttpStatus.BAD_REQUEST, grpc: GrpcStatus.INVALID_ARGUMENT };
const CONFLICT = { status: HttpStatus.CONFLICT, grpc: GrpcStatus.ABORTED };
const UNAVAILABLE = { status: HttpStatus.SERVICE_UNAVAILABLE, grpc: GrpcStatus.UNAVAILABLE };

/**
 * The status for a handler that has already run, at least in part. It must not be 409, 503, `ABORTED` or `UNAVAILABLE`,
 * because proxies and clients retry those automatically.
 */
const INTERRUPTED = { status: HttpStatus.FAILED_DEPENDENCY, grpc: GrpcStatus.FAILED_PRECONDITION };

/** A bug in the app. Clients can neither cause nor fix it, so they get Nest's response for unknown errors. */
const BUG = { status: HttpStatus.INTERNAL_SERVER_ERROR, grpc: GrpcStatus.INTERNAL, message: 'Internal server error' };

/** What clients get for each error. No message names a key, because keys can contain data of other clients. */
export const ERROR_RESPONSES: Readonly<Record<RedisLockErrorCode, ErrorResponse>> = {
  LOCK_NOT_ACQUIRED: { ...CONFLICT, message: 'This resource is busy. Try again later.' },
  LOCK_KEY: { ...BAD_REQUEST, message: 'The value that identifies the resource is missing or invalid.' },
  LOCK_QUEUE_FULL: {
    ...UNAVAILABLE,
    message: 'Too many requests are already waiting for this resource. Try again later.',
  },
  LOCK_BACKEND: { ...UNAVAILABLE, message: 'This resource is temporarily unavailable. Try again later.' },
  LOCK_LOST: { ...INTERRUPTED, message: 'The lock on this resource was lost. Check its state before you retry.' },
  LOCK_CLOSED: { ...UNAVAILABLE, message: 'The server is shutting down. Try again later.' },
  LOCK_REENTRY: BUG,
  LOCK_NOT_HELD: BUG,
  LOCK_OPTIONS: BUG,
};

/** Replaces a response that says "try again later" when part of the work has been done already. */
const HALF_DONE: ErrorResponse = {
  ...INTERRUPTED,
  message: 'The request was interrupted. Check the state of the resource before you retry.',
};

export function responseFor(error: RedisLockError): ErrorResponse {
  const response = isBug(error) ? BUG : ERROR_RESPONSES[error.code];
  return response.grpc === GrpcStatus.UNAVAILABLE && hasInterrupted(error) ? HALF_DONE : response;
}

/** What a client of a microservice or a WebSocket gets. */
export type MessageResponse = { readonly status: 'error'; readonly code: RedisLockErrorCode; readonly message: string };

export function messageResponse(error: RedisLockError): MessageResponse {
  return { status: 'error', code: error.code, message: responseFor(error).message };
}

/** Marks exceptions that a lock error was converted into. Other copies of the package share the symbol. */
const CONVERTED = Symbol.for('nestjs-redis-lock:answered');

/** An error with one of these members already describes a response: it is ours, Nest's, http-errors' or GraphQL's. */
const RESPONSE_MEMBERS = [CONVERTED, 'getStatus', 'getError', 'expose', 'extensions'] as const;

/** Returns the lock error that is or caused `error`, unless `error` already describes a response of its own. */
export function unhandledLockErrorIn(error: unknown): RedisLockError | undefined {
  const lockError = lockErrorOf(error);
  if (lockError === undefined) return undefined;

  const members = error as Partial<Record<(typeof RESPONSE_MEMBERS)[number], unknown>>;
  return RESPONSE_MEMBERS.some((name) => members[name] !== undefined) ? undefined : lockError;
}

/**
 * Makes a transport's exception pass as an instance of the lock error's class, with its fields, so that
 * `@Catch(LockNotAcquiredError)` matches it. `key` and `cause` are not enumerable, because a filter that serialises
 * exceptions would send them to the client.
 */
export function tagAsLockError<T extends Error>(error: RedisLockError, exception: T): T {
  const { code, key, waitedMs, retryAfterMs, reason } = error as RedisLockError & Record<string, unknown>;
  markAs(exception, code);
  hide(exception, { key, cause: error, [CONVERTED]: true });
  return Object.assign(exception, { code, waitedMs, retryAfterMs, reason });
}

/** Returns the lock error that an exception was converted from. Other errors are returned unchanged. */
export function unconverted(error: unknown): unknown {
  return CONVERTED in Object(error) ? (error as Error).cause : error;
}

/** Logs a lock error that is sent to a client. Nest treats the converted exception as handled, and logs nothing. */
export function logErrorResponse(error: RedisLockError): void {
  if (responseFor(error) === BUG) lockLog.bug(error);
  else lockLog.refused(error);
}
