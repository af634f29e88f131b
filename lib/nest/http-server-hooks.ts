import type { EventEmitter } from 'node:events';
import { ApplicationConfig, HttpAdapterHost, type ModulesContainer } from '@nestjs/core';
import { getCoreProvider } from './discovery.js';
import { runForRequest } from '../engine/scope/client-request.js';

/** An adapter of Nest for WebSockets. */
type SocketAdapter = { close(...server: unknown[]): unknown };

type HttpServer = EventEmitter & { readonly listening?: boolean; close(onClosed?: (error?: Error) => void): unknown };

/** Whether an HTTP server of the app listens. */
export function isServing(modules: ModulesContainer): boolean {
  return serverOf(modules)?.listening === true;
}

/**
 * Calls `finish` when the servers of the app are closed, which then takes until `finish` has resolved. Nest has no hook
 * for that moment, and packages such as Apollo close the HTTP server earlier than Nest.
 */
export function finishWithServers(modules: ModulesContainer, finish: () => Promise<unknown>): void {
  const server = serverOf(modules);
  if (server?.listening !== true) return;
  const close = server.close.bind(server);
  server.close = (onClosed) => {
    // The server closes when its requests are answered, and `finish` ends the waits of those that only wait.
    const finished = finish();
    return close((error) => {
      const end = (): void => onClosed?.(error);
      finished.then(end, end);
    });
  };
  const sockets = getCoreProvider(modules, ApplicationConfig)?.getIoAdapter() as SocketAdapter | null | undefined;
  if (!sockets) return;
  // Sockets close at once, so their calls have to be answered before.
  const closeSocket = sockets.close.bind(sockets);
  sockets.close = (...socket) => finish().then(() => closeSocket(...socket));
}

/**
 * Marks the code that runs for a request by HTTP, also where a handler takes a lock through the service. Call it when
 * Nest has made the server.
 */
export function markRequests(modules: ModulesContainer): void {
  const server = serverOf(modules);
  if (server === undefined) return;
  const emit = server.emit.bind(server);
  server.emit = (event: string, ...args: unknown[]) => {
    const response = args[1] as EventEmitter | undefined;
    if (event !== 'request' || response === undefined) return emit(event, ...args);
    const onEnd = (end: () => void): unknown => response.once('close', end);
    return runForRequest(() => emit(event, ...args), onEnd);
  };
}

function serverOf(modules: ModulesContainer): HttpServer | undefined {
  const http = getCoreProvider(modules, HttpAdapterHost)?.httpAdapter as
    | HttpAdapterHost['httpAdapter']
    | null
    | undefined;
  const server = http?.getHttpServer() as HttpServer | null | undefined;
  return typeof server?.emit === 'function' ? server : undefined;
}
