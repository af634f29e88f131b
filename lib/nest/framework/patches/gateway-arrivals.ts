/*
 * Makes gateway messages request their locks in the order in which they arrived, by running each in an `Arrival`.
 *
 * This patches the WebSocket adapter, which is the only place that every message passes. Since 12.7.3, Nest skips the
 * interceptor step for a gateway handler without interceptors. Adding an interceptor would lose messages: Nest then
 * only runs the handler if its client is still connected once the guards have finished.
 */
import type { WebSocketAdapter, WsMessageHandler } from '@nestjs/common';
import { ApplicationConfig, type ModulesContainer } from '@nestjs/core';
import { Arrival, currentArrival } from '../../../locks/engine/scope/arrival.js';
import { runWithMarker } from '../../../locks/engine/scope/async-scope.js';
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
    // The first message of a burst is not behind any other yet. It still needs its `Arrival` in the async context,
    // because it may end up behind others after a wait (see `rejoinAfterWaits()`).
    const pending = Promise.resolve(runWithMarker(arrival, () => handler.callback(...args)));
    return pending.then((result) => subscribedInArrival(arrival, result));
  };
  return { ...handler, callback };
}

/**
 * Several messages may await the same promise, such as a login in a guard or in a request-scoped provider's factory.
 * They then resume together, like a new burst. So each message's `Arrival` takes a new position after its guards, and
 * again before its interceptors.
 */
function rejoinAfterWaits(modules: ModulesContainer): void {
  const { guardsConsumer: guards, interceptorsConsumer: interceptors } = consumersOf(modules);
  const { tryActivate } = guards;
  const { intercept } = interceptors;

  guards.tryActivate = function (...call) {
    const verdict = tryActivate.apply(this, call);
    const arrival = call.includes('ws') ? currentArrival() : undefined;
    if (arrival === undefined) return verdict;

    // `rejoin` runs before Nest continues, because Nest only awaits this promise later. Catching a rejection here hides
    // nothing, because Nest handles it too.
    const rejoin = (): void => arrival.rejoin();
    Promise.resolve(verdict).then(rejoin, rejoin);
    return verdict;
  };
  interceptors.intercept = function (...call) {
    if (call.includes('ws')) currentArrival()?.rejoin();
    return intercept.apply(this, call);
  };
}
