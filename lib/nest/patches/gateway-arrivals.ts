/*
 * Runs each gateway message in its `Arrival`, so that messages request their locks in the order in which they came.
 *
 * The WebSocket adapter is the only place that every message passes. From 12.7.3 on, Nest skips the interceptor step of
 * a gateway handler that has no interceptor. Adding one would lose work: behind an interceptor, a handler only runs if
 * its client is still connected once the guards have finished.
 */
import type { WebSocketAdapter, WsMessageHandler } from '@nestjs/common';
import { ApplicationConfig } from '@nestjs/core';
import { Arrival } from '../../engine/scope/arrival.js';
import { subscribedInArrival } from './message-arrivals.js';

let isConfigWrapped = false;
const wrappedAdapters = new WeakSet<WebSocketAdapter>();

/**
 * Wraps each adapter when Nest looks it up, which Nest does for every new connection. A lifecycle hook would be too
 * late: before Nest 12.8, a gateway with its own port serves clients while the app is still starting.
 */
export function noteGatewayArrivals(): void {
  if (isConfigWrapped) return;

  isConfigWrapped = true;
  const config: { getIoAdapter: () => WebSocketAdapter | null } = ApplicationConfig.prototype;
  const { getIoAdapter } = config;
  config.getIoAdapter = function () {
    const adapter = getIoAdapter.call(this);
    if (adapter && !wrappedAdapters.has(adapter)) wrapAdapter(adapter);
    return adapter;
  };
}

function wrapAdapter(adapter: WebSocketAdapter): void {
  wrappedAdapters.add(adapter);

  const bindMessageHandlers = adapter.bindMessageHandlers.bind(adapter);
  adapter.bindMessageHandlers = (client, handlers, ...rest): unknown =>
    bindMessageHandlers(client, handlers.map(withArrival), ...rest);
}

function withArrival(handler: WsMessageHandler): WsMessageHandler {
  const callback: WsMessageHandler['callback'] = (...args: unknown[]) => {
    const arrival = new Arrival();
    if (!arrival.isBehindOthers) return handler.callback(...args);

    const pending = Promise.resolve(arrival.run(() => handler.callback(...args)));
    return pending.then((result) => subscribedInArrival(arrival, result));
  };
  return { ...handler, callback };
}
