/*
 * Runs each message of a microservice as a `Delivery`.
 *
 * An interceptor cannot do that. It only runs if Nest subscribes to it, the app's global interceptors come before it, and
 * it would make the handlers without a lock lazy too. So this file wraps the internal methods by which Nest applies
 * guards and interceptors. Checked against Nest 10.4, 11.1 and 12.7, which `test/package` runs.
 */
import type { ArgumentsHost } from '@nestjs/common';
import { ExternalContextCreator, type ModulesContainer } from '@nestjs/core';
import { afterPromises } from '../../engine/time/real-time.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import type { AppLifecycle } from '../app-lifecycle.js';
import { getCoreProvider, methodsOf } from '../discovery.js';
import { isGrpcCall } from '../transports/grpc-call.js';
import { Delivery } from './delivery.js';
import { heartbeatsOf } from './kafka-heartbeats.js';
import { describeHandler, handlesMessages, registerHandlers } from './message-handlers.js';
import { flushUnhandledLog } from './unhandled-log.js';

type Handler = { readonly name: string };
type Call = [enhancers: unknown, args: unknown[], instance: object, handler: Handler];

/** Nest creates several consumers of each kind, so the methods are replaced on their prototypes. */
interface Consumers {
  guardsConsumer?: { tryActivate?: (...call: [...Call, type?: string]) => unknown };
  interceptorsConsumer?: { intercept?: (...call: [...Call, next: () => unknown, type?: string]) => unknown };
}

const deliveriesByArgs = new WeakMap<readonly unknown[], Delivery>();
let isNestWrapped = false;

/** Returns `undefined` for other transports, and for gRPC, whose sender always gets the error. */
export function deliveryOf(host: ArgumentsHost): Delivery | undefined {
  return host.getType() === 'rpc' ? deliveriesByArgs.get(host.getArgs()) : undefined;
}

/** Does nothing in an app without a microservice. A further call finds the handlers that are new. */
export function installDeliveries(app: AppLifecycle, isLocked: (method: object) => boolean): void {
  const handlers = [...methodsOf(app.modules)].filter(([, , method]) => handlesMessages(method));
  if (handlers.length === 0) return;

  registerHandlers(handlers, isLocked);
  app.afterClose(logLastMessages);
  if (!isNestWrapped) wrapNest(app.modules);
}

/** The services have just rejected their last waiters, and Nest is about to kill the process. */
async function logLastMessages(): Promise<void> {
  await new Promise<void>(afterPromises);
  flushUnhandledLog();
}

function wrapNest(modules: ModulesContainer): void {
  const consumers = getCoreProvider(modules, ExternalContextCreator) as Consumers | undefined;
  const guards = prototypeOf(consumers?.guardsConsumer);
  const interceptors = prototypeOf(consumers?.interceptorsConsumer);

  const { tryActivate } = guards;
  const { intercept } = interceptors;
  if (tryActivate === undefined || intercept === undefined) {
    lockLog.messagesNotWatched();
    return;
  }

  isNestWrapped = true;
  // A guard may call a locked method. The guards end before the interceptors begin, so each has its own delivery.
  guards.tryActivate = function (...call) {
    const [, args, instance, handler, type] = call;
    const delivery = newDelivery(type, args, instance, handler);
    return delivery === undefined ? tryActivate.apply(this, call) : delivery.run(() => tryActivate.apply(this, call));
  };
  interceptors.intercept = function (...call) {
    const [, args, instance, handler, next, type] = call;
    const delivery = newDelivery(type, args, instance, handler);
    if (delivery === undefined) return intercept.apply(this, call);

    deliveriesByArgs.set(args, delivery);
    call[4] = () => delivery.runMethod(next);
    return delivery.run(() => intercept.apply(this, call));
  };
}

function prototypeOf<T extends object>(consumer: T | undefined): T {
  return Object.getPrototypeOf(consumer ?? {}) as T;
}

function newDelivery(type: unknown, args: unknown[], instance: object, method: Handler): Delivery | undefined {
  const isMessage = type === 'rpc' && handlesMessages(method) && !args.some(isGrpcCall);
  if (!isMessage) return undefined;

  return new Delivery(describeHandler(instance, method), heartbeatsOf(args[1]));
}
