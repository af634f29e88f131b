/*
 * Runs each message of a microservice as a `Delivery`.
 *
 * An interceptor cannot do that. It only runs if Nest subscribes to it, the app's global interceptors come before it, and
 * it would make the handlers without a lock lazy too. So this file wraps the internal method by which Nest applies all
 * interceptors. Checked against Nest 10.4, 11.1 and 12.7, which `test/package` runs.
 */
import type { ArgumentsHost } from '@nestjs/common';
import { ExternalContextCreator, type ModulesContainer } from '@nestjs/core';
import { afterPromises } from '../../engine/time/real-time.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import type { AppLifecycle } from '../app-lifecycle.js';
import { getCoreProvider, methodsOf } from '../discovery.js';
import { isGrpcCall } from '../transports/grpc-call.js';
import { Delivery } from './delivery.js';
import { kafkaOf } from './kafka.broker.js';
import { describeHandler, handlesMessages, registerHandlers, type MessageHandler } from './message-handlers.js';
import { rabbitMqOf } from './rabbitmq.broker.js';
import { addRecallFilter } from './recall.filter.js';
import { flushUnhandledLog } from './unhandled-log.js';

type Handler = { readonly name: string };
type Call = [interceptors: unknown, args: unknown[], instance: object, handler: Handler, next: unknown, type?: string];

/** Nest creates several of these, so the method is replaced on their prototype. */
interface InterceptorsConsumer {
  intercept: (...call: Call) => Promise<unknown>;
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

  registerHandlers(handlers);
  for (const [, , method] of handlers) {
    if (isLocked(method)) addRecallFilter(method);
  }
  app.afterClose(logLastMessages);
  if (!isNestWrapped) wrapNest(app.modules);
}

/** The services have just rejected their last waiters, and Nest is about to kill the process. */
async function logLastMessages(): Promise<void> {
  await new Promise<void>(afterPromises);
  flushUnhandledLog();
}

function wrapNest(modules: ModulesContainer): void {
  const creator = getCoreProvider(modules, ExternalContextCreator) as { interceptorsConsumer?: object } | undefined;
  const prototype = Object.getPrototypeOf(creator?.interceptorsConsumer ?? {}) as Partial<InterceptorsConsumer>;
  const { intercept } = prototype;
  if (intercept === undefined) {
    lockLog.bug(new Error('unknown Nest'));
    return;
  }

  isNestWrapped = true;
  prototype.intercept = function (...call) {
    const [, args, instance, handler, , type] = call;
    const isMessage = type === 'rpc' && handlesMessages(handler) && !args.some(isGrpcCall);
    if (!isMessage) return intercept.apply(this, call);

    const delivery = newDelivery(describeHandler(instance, handler), Object(args[1]) as object);
    deliveriesByArgs.set(args, delivery);
    return delivery.run(() => intercept.apply(this, call));
  };
}

function newDelivery(handler: MessageHandler, context: object): Delivery {
  return new Delivery(handler, kafkaOf(context, handler.isSharedEvent) ?? rabbitMqOf(context, handler.isEvent));
}
