import type { ArgumentsHost, ExecutionContext } from '@nestjs/common';
import { isEventStream } from '../reflection/nest-metadata.js';
import { logErrorResponse, unhandledLockErrorIn } from './error-responses.js';
import { graphql, isFieldResolver } from './graphql.transport.js';
import { http, responseOf } from './http.transport.js';
import { handlesEvents, rpc } from './rpc.transport.js';
import { CLOSE_CALLBACKS, type Closable, type Transport } from './transport.interface.js';
import { ws } from './ws.transport.js';

export const TRANSPORTS: readonly Transport[] = [http, rpc, ws, graphql];

export function transportNamed(name: string): Transport | undefined {
  return TRANSPORTS.find((transport) => transport.name === name);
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

/** Whether a disconnect explains an unsubscribe. In an ordinary HTTP or GraphQL request, only a timeout or the like does. */
export function isUnsubscribedByDisconnect(execution: ExecutionContext): boolean {
  const transport = transportOf(execution);
  if (transport !== ws && transport !== rpc && !isEventStream(execution.getHandler())) return false;

  return transport?.hasClientLeft?.(execution) ?? transport?.connectionOf(execution)?.destroyed === true;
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

/**
 * Calls back when the client disconnects, or at once if it already has. Some transports never report a disconnect.
 *
 * @returns a function that removes the callback.
 */
export function onClientClose(execution: ExecutionContext, callback: () => void): () => void {
  const transport = transportOf(execution);
  const connection = transport?.connectionOf(execution);
  if (connection === undefined) return () => undefined;

  if (connection.destroyed) callback();
  if (transport === http) {
    // Performance: an HTTP response serves only one call, so it needs no shared listener. Adding `CLOSE_CALLBACKS`
    // would change the response's V8 hidden class, and slow down all code that uses it.
    connection.once('close', callback);
    return () => connection.off?.('close', callback);
  }

  connection[CLOSE_CALLBACKS] ??= listenTo(connection);
  const callbacks = connection[CLOSE_CALLBACKS];
  callbacks.add(callback);
  return () => callbacks.delete(callback);
}

/** Returns a set of callbacks to run when the connection closes. Its many concurrent calls thus share one listener. */
function listenTo(connection: Closable): Set<() => void> {
  const callbacks = new Set<() => void>();
  connection.once('close', () => callbacks.forEach((callback) => callback()));
  return callbacks;
}
