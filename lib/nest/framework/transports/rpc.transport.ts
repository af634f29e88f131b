import type { ArgumentsHost, ExecutionContext } from '@nestjs/common';
import { defer, isObservable, of, throwError } from 'rxjs';
// Before 7.2, rxjs exports its operators only from this path.
import { mergeMap } from 'rxjs/operators';
import { asSentence } from '../../../api/errors/print-value.js';
import type { RedisLockError } from '../../../api/errors/redis-lock.error.js';
import { CHECK_REDELIVERY } from '../../../api/errors/remedies.js';
import { EVENT_HANDLER, MESSAGE_KIND, MESSAGE_PATTERN, PAYLOAD } from '../reflection/nest-metadata.js';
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
      return filter === undefined ? throwError(() => rpcResponse(error, host)) : filter.catch(exception, host);
    }).pipe(mergeMap((result) => (isObservable(result) ? result : of(result))));
  },
};

/**
 * Wraps an event handler's lock error in a plain `Error`, since events get no response. With `nackOnInternalError`,
 * Nest then nacks the message, which it would not do for an `RpcException`.
 */
function unhandledEventError(error: RedisLockError, execution: ExecutionContext): Error {
  const target = `${execution.getClass().name}.${execution.getHandler().name}`;
  const message = `An event was not handled by ${target}: ${asSentence(error.message)} ${CHECK_REDELIVERY}.`;
  return tagAsLockError(error, new Error(message));
}

/** Whether the method has `@EventPattern()`. The sender of an event waits for no response. */
export function handlesEvents(method: object): boolean {
  return Reflect.getMetadata(MESSAGE_KIND, method) === EVENT_HANDLER;
}

async function toException(error: RedisLockError, host: ArgumentsHost): Promise<unknown> {
  // When the exception filter calls this, `host` has no handler.
  const handler = (host as Partial<ExecutionContext>).getHandler?.();
  if (handler && handlesEvents(handler)) return unhandledEventError(error, host as ExecutionContext);

  // Under `@GrpcStreamCall()`, Nest would rethrow an `RpcException` where nothing catches it. So the lock error is left
  // to the exception filter, which responds through the call.
  if (rawCallOf(host) !== undefined) return error;

  try {
    // The package is optional. Bundlers need a literal name, and only tolerate a missing package inside `try`.
    const { RpcException } = await import('@nestjs/microservices');
    return tagAsLockError(error, new RpcException(rpcResponse(error, host)));
  } catch {
    return error;
  }
}

function rpcResponse(error: RedisLockError, host: ArgumentsHost): MessageResponse | GrpcResponse {
  const call = grpcCallOf(host);
  return call === undefined ? messageResponse(error) : grpcResponse(call, error);
}

/** The socket of Nest's TCP transport. With a broker, there is no connection to the client. */
function socketOf(execution: ExecutionContext): Closable | undefined {
  const tcp = execution.switchToRpc().getContext<{ getSocketRef?: () => TcpSocket } | undefined>()?.getSocketRef?.();
  return typeof tcp?.netSocket?.once === 'function' ? tcp.netSocket : undefined;
}

type TcpSocket = { readonly netSocket?: Closable };
