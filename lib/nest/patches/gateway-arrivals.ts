/*
 * Runs each gateway message in its `Arrival`, so that messages request their locks in the order in which they came.
 *
 * The WebSocket adapter is the only place that every message passes. From 12.7.3 on, Nest skips the interceptor step of
 * a gateway handler that has no interceptor. Adding one would lose work: behind an interceptor, a handler only runs if
 * its client is still connected once the guards have finished.
 */
import type { WebSocketAdapter, WsMessageHandler } from '@nestjs/common';
import { ApplicationConfig, type ModulesContainer } from '@nestjs/core';
import { Arrival, currentArrival } from '../../engine/scope/arrival.js';
import { runWithMarker } from '../../engine/scope/async-scope.js';
import { consumersOf } from '../messages/consumers.js';
import { subscribedInArrival } from './message-arrivals.js';

let isNestWrapped = false;
const wrappedAdapters = new WeakSet<WebSocketAdapter>();

/**
 * Patches Nest once per process.
 *
 * @throws {RedisLockOptionsError} when Nest has changed the methods that apply guards and interceptors.
 */
export function noteGatewayArrivals(modules: ModulesContainer): void {
  if (isNestWrapped) return;

  rejoinAfterWaits(modules);
  wrapAdapters();
  isNestWrapped = true;
}

/**
 * Wraps each adapter when Nest looks it up, which Nest does for every new connection. A lifecycle hook would be too
 * late: in some versions of Nest, a gateway with its own port serves clients while the app is still starting.
 */
function wrapAdapters(): void {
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
    // Even the first message of a burst gets the marker, because it may be behind others after a wait.
    const pending = Promise.resolve(runWithMarker(arrival, () => handler.callback(...args)));
    return pending.then((result) => subscribedInArrival(arrival, result));
  };
  return { ...handler, callback };
}

/**
 * Several messages may wait for one thing, such as a login in a guard or in the factory of a request-scoped provider.
 * They then continue together, so they take new positions after their guards and before their interceptors.
 */
function rejoinAfterWaits(modules: ModulesContainer): void {
  const { guardsConsumer: guards, interceptorsConsumer: interceptors } = consumersOf(modules);
  const { tryActivate } = guards;
  const { intercept } = interceptors;

  guards.tryActivate = function (...call) {
    const verdict = tryActivate.apply(this, call);
    const arrival = call.includes('ws') ? currentArrival() : undefined;
    if (arrival === undefined) return verdict;

    // This runs before Nest continues, because Nest awaits the same promise later. Nest also handles its rejection.
    const rejoin = (): void => arrival.rejoin();
    Promise.resolve(verdict).then(rejoin, rejoin);
    return verdict;
  };
  interceptors.intercept = function (...call) {
    if (call.includes('ws')) currentArrival()?.rejoin();
    return intercept.apply(this, call);
  };
}
