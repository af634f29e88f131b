import { HttpStatus } from '@nestjs/common';
import { hasInterrupted } from '../../errors/interrupted-work.js';
import { lockErrorOf } from '../../errors/lock-error-of.js';
import { isBug } from '../../errors/lock-key.error.js';
import { hide, markAs, type RedisLockError, type RedisLockErrorCode } from '../../errors/redis-lock.error.js';
import { lockLog } from '../../redis-lock.logger.js';

/** The statuses of gRPC that clients get. Source: https://grpc.io/docs/guides/status-codes/ */
export enum GrpcStatus {
  INVALID_ARGUMENT = 3,
  FAILED_PRECONDITION = 9,
  ABORTED = 10,
  INTERNAL = 13,
  UNAVAILABLE = 14,
}

type ClientAnswer = { readonly status: HttpStatus; readonly grpc: GrpcStatus; readonly message: string };

const BAD_REQUEST = { status: HttpStatus.BAD_REQUEST, grpc: GrpcStatus.INVALID_ARGUMENT };
const CONFLICT = { status: HttpStatus.CONFLICT, grpc: GrpcStatus.ABORTED };
const UNAVAILABLE = { status: HttpStatus.SERVICE_UNAVAILABLE, grpc: GrpcStatus.UNAVAILABLE };
/**
 * The handler has run, at least in part. Proxies and clients retry 409, 503, `ABORTED` and `UNAVAILABLE` by themselves,
 * so this status is another one.
 */
const INTERRUPTED = { status: HttpStatus.FAILED_DEPENDENCY, grpc: GrpcStatus.FAILED_PRECONDITION };
/** A bug in the app. Clients can neither cause nor fix it, so they get what Nest answers for unknown errors. */
const BUG = { status: HttpStatus.INTERNAL_SERVER_ERROR, grpc: GrpcStatus.INTERNAL, message: 'Internal server error' };

/** What clients get for each error. No message names a key, because keys can contain data of other clients. */
export const ERROR_RESPONSES: Readonly<Record<RedisLockErrorCode, ClientAnswer>> = {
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

/** For an error that would say "try again later" although part of the work is done. */
const HALF_DONE: ClientAnswer = {
  ...INTERRUPTED,
  message: 'The request was interrupted. Check the state of the resource before you retry.',
};

export function responseFor(error: RedisLockError): ClientAnswer {
  const answer = isBug(error) ? BUG : ERROR_RESPONSES[error.code];
  return answer.grpc === GrpcStatus.UNAVAILABLE && hasInterrupted(error) ? HALF_DONE : answer;
}

/** What a client of a microservice or a WebSocket gets. */
export type MessageResponse = { readonly status: 'error'; readonly code: RedisLockErrorCode; readonly message: string };

export function messageResponse(error: RedisLockError): MessageResponse {
  return { status: 'error', code: error.code, message: responseFor(error).message };
}

/**
 * Marks exceptions that stand for a lock error. The symbol is registered, because another copy of the package may have
 * made them.
 */
const ANSWERED = Symbol.for('nestjs-redis-lock:answered');

/** What exceptions of Nest, of http-errors and of GraphQL have. An app answers on purpose with them. */
const ANSWERS_ITSELF = [ANSWERED, 'getStatus', 'getError', 'expose', 'extensions'] as const;

/** The lock error that a client has to learn of; `undefined` if there is none, or `error` is an answer itself. */
export function unhandledLockErrorIn(error: unknown): RedisLockError | undefined {
  const lockError = lockErrorOf(error);
  if (lockError === undefined) return undefined;
  const answer = error as Partial<Record<(typeof ANSWERS_ITSELF)[number], unknown>>;
  return ANSWERS_ITSELF.some((name) => answer[name] !== undefined) ? undefined : lockError;
}

/**
 * Makes the exception of a transport an instance of the lock error's class too, with its fields, so that
 * `@Catch(LockNotAcquiredError)` finds it. `key` and `cause` are not enumerable: a filter that serialises exceptions
 * would send them to the client.
 */
export function tagAsLockError<T extends Error>(error: RedisLockError, exception: T): T {
  const { code, key, waitedMs, retryAfterMs, reason } = error as RedisLockError & Record<string, unknown>;
  markAs(exception, code);
  hide(exception, { key, cause: error, [ANSWERED]: true });
  return Object.assign(exception, { code, waitedMs, retryAfterMs, reason });
}

/** Logs an error that is answered in the form of a transport: Nest does not log those. */
export function reportRefusal(error: RedisLockError): void {
  if (responseFor(error) === BUG) lockLog.bug(error);
  else lockLog.refused(error);
}
