/*
 * Hooks into the servers of an app where Nest offers none, by wrapping `close()` and `emit()` of the HTTP server, and
 * `close()` of the WebSocket adapter.
 */
import type { EventEmitter } from 'node:events';
import { HttpAdapterHost, type ModulesContainer } from '@nestjs/core';
import { runWithMarker } from '../../../locks/engine/scope/async-scope.js';
import { RequestMarker } from '../../../locks/engine/scope/client-request.js';
import { configOf, getCoreProvider } from '../reflection/discovery.js';

type WebSocketAdapter = { close(...server: unknown[]): unknown };

type HttpServer = EventEmitter & { readonly listening?: boolean; close(onClosed?: (error?: Error) => void): unknown };

/** Whether an HTTP server of the app listens. */
export function isServing(modules: ModulesContainer): boolean {
  return serverOf(modules)?.listening === true;
}

/** Returns the app's WebSocket adapter, or `undefined` if the app has no gateways, because Nest then creates none. */
export function webSocketAdapterOf(modules: ModulesContainer): WebSocketAdapter | undefined {
  return (configOf(modules)?.getIoAdapter() as WebSocketAdapter | null | undefined) ?? undefined;
}

/**
 * Calls `finish` when a server of the app begins to close, and delays the end of the closing until `finish` has
 * resolved. Nest has no hook for that moment, and packages such as Apollo close the HTTP server before Nest does.
 */
export function finishWithServers(modules: ModulesContainer, finish: () => Promise<unknown>): void {
  const server = serverOf(modules);
  if (server?.listening !== true) return;

  const close = server.close.bind(server);
  server.close = (onClosed) => {
    // Call `finish` first: the server cannot close until all requests are answered, and it is `finish` that interrupts
    // the slow ones.
    const finished = finish();
    return close((error) => {
      const end = (): void => onClosed?.(error);
      finished.then(end, end);
    });
  };

  const adapter = webSocketAdapterOf(modules);
  if (adapter === undefined) return;

  // The WebSocket adapter does not wait for running handlers, so delay its `close()` until they have responded.
  const closeSockets = adapter.close.bind(adapter);
  adapter.close = (...socketServer) => finish().then(() => closeSockets(...socketServer));
}

/**
 * Runs each HTTP request under a request marker. The engine then knows that a client is waiting, even if the handler
 * acquires its lock through the service. Call this after Nest has created the server.
 */
export function markRequests(modules: ModulesContainer): void {
  const server = serverOf(modules);
  if (server === undefined) return;

  const emit = server.emit.bind(server);
  server.emit = (...args: [event: string, request?: unknown, response?: EventEmitter]) => {
    const response = args[0] === 'request' ? args[2] : undefined;
    if (response === undefined) return emit(...args);

    const marker = new RequestMarker('stays connected');
    response.on('close', () => marker.end());
    return runWithMarker(marker, () => emit(...args));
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
