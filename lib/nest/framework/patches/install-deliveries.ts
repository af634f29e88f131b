/*
 * Wraps each microservice message in a `Delivery`, which keeps lock requests in order and logs lock errors. gRPC calls
 * only get the ordering (an `Arrival`), because their sender always receives the error. WebSocket messages also only
 * get the ordering, in gateway-arrivals.ts.
 *
 * An interceptor could not do this. It only runs if Nest subscribes to it, it runs after the app's global interceptors,
 * and it would make handlers without a lock depend on that subscription too. So this file patches the internal methods
 * that Nest uses to apply guards and interceptors.
 */
import type { ArgumentsHost } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';
import type { Arrival } from '../../../locks/engine/scope/arrival.js';
import { changedConsumersError, consumersOf, type Handler } from '../messages/consumers.js';
import { Delivery } from '../messages/delivery.js';
import { heartbeatsOf } from '../messages/kafka-heartbeats.js';
import { describeHandler, handlesMessages, registerHandlers } from '../messages/message-handlers.js';
import { logLastUnhandled } from '../messages/unhandled-log.js';
import { methodsOf } from '../reflection/discovery.js';
import { isGrpcCall } from '../transports/grpc-call.js';
import { transportsOf } from '../transports/transports.js';
import { ws } from '../transports/ws.transport.js';
import type { AppLifecycle } from './app-lifecycle.js';
import { noteGatewayArrivals } from './gateway-arrivals.js';
import {
  arrive,
  noteArrival,
  noteArrivalsBeforeHooks,
  noteArrivalsBeforeScopes,
  runInArrival,
} from './message-arrivals.js';

interface Invocation {
  readonly args: readonly unknown[];
  readonly instance: object;
  readonly handler: Handler;
}

const deliveriesByArgs = new WeakMap<readonly unknown[], Delivery>();
let isNestWrapped = false;

/** Returns the `Delivery` that tracks this microservice message. Other calls, including gRPC calls, have none. */
export function deliveryOf(host: ArgumentsHost): Delivery | undefined {
  return host.getType() === 'rpc' ? deliveriesByArgs.get(host.getArgs()) : undefined;
}

/**
 * Registers the app's message handlers, and patches Nest once per process. Call it again to pick up new handlers. Does
 * nothing in an app without a microservice or a gateway.
 *
 * @throws {RedisLockOptionsError} when Nest has changed the methods that are patched.
 */
export function installDeliveries(app: AppLifecycle, isLocked: (method: object) => boolean): void {
  const methods = [...methodsOf(app.modules)];
  if (methods.some(([, , method]) => transportsOf(method).includes(ws))) noteGatewayArrivals(app.modules);

  const handlers = methods.filter(([, , method]) => handlesMessages(method));
  if (handlers.length === 0) return;

  registerHandlers(handlers, isLocked);
  app.afterClose(logLastUnhandled);
  if (!isNestWrapped) wrapNest(app.modules);
}

function wrapNest(modules: ModulesContainer): void {
  const { guardsConsumer: guards, interceptorsConsumer: interceptors } = consumersOf(modules);
  const { tryActivate } = guards;
  const { intercept } = interceptors;

  noteArrivalsBeforeHooks();
  noteArrivalsBeforeScopes();
  isNestWrapped = true;

  // Guards need a `Delivery` too, because they may call a locked method. They finish before the interceptors start, so
  // the two steps get separate deliveries.
  guards.tryActivate = function (...call) {
    const [, args, instance, handler, type] = call;
    if (!isForMicroservice(call, type)) return tryActivate.apply(this, call);

    const step = (): unknown => tryActivate.apply(this, call);
    const arrival = noteArrival(args);
    const delivery = newDelivery({ args, instance, handler }, arrival);
    return delivery === undefined ? arrival.run(step) : delivery.run(step);
  };
  interceptors.intercept = function (...call) {
    const [, args, instance, handler, next, type] = call;
    if (!isForMicroservice(call, type)) return intercept.apply(this, call);

    const step = (): unknown => intercept.apply(this, call);
    const arrival = arrive(args);
    const delivery = newDelivery({ args, instance, handler }, arrival);
    if (delivery === undefined) return runInArrival(arrival, step);

    deliveriesByArgs.set(args, delivery);
    call[4] = () => delivery.runMethod(next);
    return delivery.run(step);
  };
}

/**
 * True if Nest is calling the patched method for a microservice.
 *
 * @throws {RedisLockOptionsError} when Nest has changed the order of the method's arguments, so that `'rpc'` is no
 *   longer in the position of `type`.
 */
function isForMicroservice(call: readonly unknown[], type: unknown): boolean {
  if (type !== 'rpc' && call.includes('rpc')) throw changedConsumersError();
  return type === 'rpc';
}

function newDelivery({ args, instance, handler }: Invocation, arrival: Arrival): Delivery | undefined {
  const isMessage = handlesMessages(handler) && !args.some(isGrpcCall);
  if (!isMessage) return undefined;

  return new Delivery(describeHandler(instance, handler), arrival, heartbeatsOf(args[1]));
}
