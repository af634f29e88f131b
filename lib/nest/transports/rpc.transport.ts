import type { ArgumentsHost, ExecutionContext } from '@nestjs/common';
import { defer, isObservable, of, throwError } from 'rxjs';
// Before 7.2 rxjs itself has no operators.
import { mergeMap } from 'rxjs/operators';
import type { RedisLockError } from '../../errors/redis-lock.error.js';
import { EVENT_HANDLER, MESSAGE_KIND, MESSAGE_PATTERN, PAYLOAD } from '../nest-metadata.js';
import { messageResponse, tagAsLockError, type MessageResponse } from './error-responses.js';
import { connectionOfCall, grpcResponse, grpcCallOf, rawCallOf, type GrpcResponse } from './grpc-call.js';
import type { Closable, Transport } from './transport.interface.js';

/** Microservices: TCP, gRPC and brokers. */
export const rpc: Transport = {
  name: 'rpc',
  handlerMarks: [MESSAGE_PATTERN],
  keyRoots: { data: { parameter: PAYLOAD, isFromClient: true, isValue: true } },
  dataOf: (execution) => execution.switchToRpc().getData<unknown>(),
  connectionOf(execution) {
    if (handlesEvents(execution.getHandler())) return undefined;
    const call = grpcCallOf(execution);
    return call === undefined ? socketOf(execution) : connectionOfCall(call);
  },
  toException,
  respond(error, host, app) {
    const call = rawCallOf(host);
    if (call !== undefined) {
      call.emit('error', grpcResponse(call, error));
      return of(undefined);
    }
    return defer(async (): Promise<unknown> => {
      const exception = await toException(error, host);
      const filter = app.filterFor(exception);
      return filter === undefined ? throwError(() => answerOfService(error, host)) : filter.catch(exception, host);
    }).pipe(mergeMap((answer) => (isObservable(answer) ? answer : of(answer))));
  },
};

/**
 * An event has no answer, so its error is one that Nest logs like any failure of a handler. Then Nest also settles the
 * message, if the broker waits for that (`nackOnInternalError`). It would do neither for an `RpcException`.
 */
function lostEvent(error: RedisLockError, execution: ExecutionContext): Error {
  const target = `${execution.getClass().name}.${execution.getHandler().name}`;
  return tagAsLockError(error, new Error(`An event was not handled by ${target}: ${error.message}`));
}

/** Whether the method handles events, whose senders wait for no answer. */
export function handlesEvents(method: object): boolean {
  return Reflect.getMetadata(MESSAGE_KIND, method) === EVENT_HANDLER;
}

async function toException(error: RedisLockError, host: ArgumentsHost): Promise<unknown> {
  // An exception filter gets a host without the handler.
  const handler = (host as Partial<ExecutionContext>).getHandler?.();
  if (handler && handlesEvents(handler)) return lostEvent(error, host as ExecutionContext);
  // Nest would throw the exception where no code catches it. The exception filter answers by the call.
  if (rawCallOf(host) !== undefined) return error;
  try {
    // The package is optional. Bundlers find a literal name, and accept within `try` that the package is missing.
    const { RpcException } = await import('@nestjs/microservices');
    return tagAsLockError(error, new RpcException(answerOfService(error, host)));
  } catch {
    return error;
  }
}

function answerOfService(error: RedisLockError, host: ArgumentsHost): MessageResponse | GrpcResponse {
  const call = grpcCallOf(host);
  return call === undefined ? messageResponse(error) : grpcResponse(call, error);
}

/** The socket of Nest's TCP transport. Brokers hide their clients. */
function socketOf(execution: ExecutionContext): Closable | undefined {
  const context = execution.switchToRpc().getContext<{ getSocketRef?: () => { netSocket?: Closable } } | undefined>();
  const socket = context?.getSocketRef?.().netSocket;
  return typeof socket?.once === 'function' ? socket : undefined;
}
