import type { ArgumentsHost, ExecutionContext } from '@nestjs/common';
import { reportRefusal, unhandledLockErrorIn } from './error-responses.js';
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
 * The transport of a call. `undefined` when a package for queues, command lines and the like has Nest call the handler
 * with the arguments of the method: such packages make contexts of their own, some of which are called `http` and have
 * no client.
 */
export function transportOf(host: ArgumentsHost): Transport | undefined {
  const transport = transportNamed(host.getType());
  return transport === http && responseOf(host) === undefined ? undefined : transport;
}

/** The transports that call this method as a handler, and run its interceptors; none for a plain method. */
export function transportsOf(method: object): readonly Transport[] {
  // The app decides whether interceptors run for field resolvers.
  if (isFieldResolver(method)) return [];
  return TRANSPORTS.filter(({ handlerMarks }) => handlerMarks.every((key) => Reflect.hasMetadata(key, method)));
}

/** Whether a client waits for the answer of the call. */
export function hasWaitingClient(execution: ExecutionContext): boolean {
  return transportOf(execution) !== undefined && !handlesEvents(execution.getHandler());
}

/** Gives a lock error the form of the transport. Any other error is returned as it is. */
export async function toTransportError(host: ArgumentsHost, error: unknown): Promise<unknown> {
  const lockError = unhandledLockErrorIn(error);
  if (lockError === undefined) return error;
  try {
    const exception = await (transportOf(host) ?? http).toException(lockError, host);
    // Nest logs the errors of events itself.
    if (exception !== lockError && !handlesEvents((host as ExecutionContext).getHandler())) reportRefusal(lockError);
    return exception;
  } catch {
    return error;
  }
}

/**
 * Calls back when the client disconnects, or at once if it has, if the transport shows it. The returned function stops
 * that.
 */
export function onClientClose(execution: ExecutionContext, callback: () => void): () => void {
  const transport = transportOf(execution);
  const connection = transport?.connectionOf(execution);
  if (connection === undefined) return () => undefined;
  if (connection.destroyed) callback();
  if (transport === http) {
    // A response has no other calls, and a new property would slow down all code that uses it.
    connection.once('close', callback);
    return () => connection.off?.('close', callback);
  }
  const callbacks = (connection[CLOSE_CALLBACKS] ??= listenTo(connection));
  callbacks.add(callback);
  return () => callbacks.delete(callback);
}

/** A connection may carry many calls at once, so all of them share one listener. */
function listenTo(connection: Closable): Set<() => void> {
  const callbacks = new Set<() => void>();
  connection.once('close', () => callbacks.forEach((callback) => callback()));
  return callbacks;
}
