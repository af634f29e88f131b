import type { ArgumentsHost, ExecutionContext } from '@nestjs/common';
import { isEventStream } from '../reflection/nest-metadata.js';
import { logErrorResponse, unhandledLockErrorIn } from './error-responses.js';
import { graphql, isFieldResolver } from './graphql.transport.js';
import { http, responseOf } from './http.transport.js';
import { handlesEvents, rpc } from './rpc.transport.js';
import type { Transport } from './transport.interface.js';
import { ws } from './ws.transport.js';

export const TRANSPORTS: readonly Transport[] = [http, rpc, ws, graphql];

const TRANSPORTS_BY_NAME = new Map<string, Transport>(TRANSPORTS.map((transport) => [transport.name, transport]));

export function transportNamed(name: string): Transport | undefined {
  return TRANSPORTS_BY_NAME.get(name);
}

/**
 * Returns the transport of a call, or `undefined` if it has none. Packages for queues, command lines and the like have
 * Nest call handlers in contexts of their own. Some of those contexts are named `http`, although there is no client.
 */
export function transportOf(host: ArgumentsHost): Transport | undefined {
  const transport = transportNamed(host.getType());
  return transport === http && responseOf(host) === undefined ? undefined : transport;
}

/** The transports that call this method as a handler, and so run its interceptors. A plain method has none. */
export function transportsOf(method: object): readonly Transport[] {
  // Interceptors only run for field resolvers if the app has turned that on, so those count as plain methods.
  if (isFieldResolver(method)) return [];
  return TRANSPORTS.filter(({ handlerMarks }) => handlerMarks.every((key) => Reflect.hasMetadata(key, method)));
}

export function hasWaitingClient(execution: ExecutionContext): boolean {
  return transportOf(execution) !== undefined && !handlesEvents(execution.getHandler());
}

/**
 * Call this when a handler's Observable was unsubscribed. True if the reason is that the client has disconnected. That
 * is never so for an ordinary HTTP or GraphQL request, which only something like a timeout interceptor unsubscribes.
 */
export function isUnsubscribedByDisconnect(execution: ExecutionContext): boolean {
  const transport = transportOf(execution);
  if (transport !== ws && transport !== rpc && !isEventStream(execution.getHandler())) return false;

  return transport?.hasClientLeft?.(execution) ?? isDisconnected(execution);
}

/** True if the client's connection has closed. Always false for a transport that does not expose its connection. */
export function isDisconnected(execution: ExecutionContext): boolean {
  const connection = transportOf(execution)?.connectionOf(execution);
  return (connection?.destroyed ?? connection?.stream?.destroyed) === true;
}

/** Converts a lock error into an exception of the call's transport. Other errors are returned unchanged. */
export async function toTransportError(host: ArgumentsHost, error: unknown): Promise<unknown> {
  const lockError = unhandledLockErrorIn(error);
  if (lockError === undefined) return error;

  try {
    // For an unknown transport, fall back to an `HttpException`, which is Nest's most common kind.
    const exception = await (transportOf(host) ?? http).toException(lockError, host);
    // The `Delivery` logs the errors of events, and the exception filter logs those that were not converted.
    const needsLog = exception !== lockError && !handlesEvents((host as ExecutionContext).getHandler());
    if (needsLog) logErrorResponse(lockError);
    return exception;
  } catch {
    // The transport's package could not be loaded, or the host lacks a method. That must not hide the lock error.
    return error;
  }
}
