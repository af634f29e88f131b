/*
 * Finds the `Arrival` of a message. Usually, Nest calls the guards or the interceptors of a handler as soon as a message
 * has arrived. In two cases it calls them later, so the arrival is noted at an earlier step:
 *
 * - A request-scoped controller has to be created first, which also delays the later handlers of its event.
 * - Behind the pre-request hooks of Nest 12, a handler only starts when the transport subscribes to it.
 */
import type { ExecutionContext } from '@nestjs/common';
import { ApplicationConfig, ContextIdFactory } from '@nestjs/core';
import { isObservable, Observable } from 'rxjs';
import { Arrival } from '../../engine/scope/arrival.js';

/** Nest's `RequestContextHost`. `context` is the second argument of each handler of the message. */
interface ScopedMessage {
  readonly context?: unknown;
  readonly getPattern?: unknown;
}

/** The steps of one handler share their list of arguments. */
const arrivalsByArgs = new WeakMap<object, Arrival>();
const arrivalsByContext = new WeakMap<object, Arrival>();

/** Like `arrive()`, for a step that others follow. They get the same arrival. */
export function noteArrival(args: readonly unknown[]): Arrival {
  const arrival = arrive(args);
  arrivalsByArgs.set(args, arrival);
  return arrival;
}

/** Returns the arrival that was noted for a call. Without one, or if the call has waited for I/O since, it arrives now. */
export function arrive(args: readonly unknown[]): Arrival {
  const [, context] = args;
  return unlessOver(arrivalsByArgs.get(args)) ?? unlessOver(arrivalsByContext.get(context as object)) ?? new Arrival();
}

function unlessOver(arrival: Arrival | undefined): Arrival | undefined {
  return arrival?.isOver === false ? arrival : undefined;
}

/** Nest asks for the ID of a message's scope just before it creates a request-scoped controller. */
export function noteArrivalsBeforeScopes(): void {
  const { getByRequest } = ContextIdFactory as Partial<typeof ContextIdFactory>;
  if (getByRequest === undefined) return;

  ContextIdFactory.getByRequest = function (this: unknown, request, ...rest) {
    const { context } = isScopedMessage(request) ? request : {};
    if (typeof context === 'object' && context !== null) {
      arrivalsByContext.set(context, unlessOver(arrivalsByContext.get(context)) ?? new Arrival());
    }
    return getByRequest.call(this, request, ...rest);
  };
}

function isScopedMessage(request: ScopedMessage | undefined): request is ScopedMessage {
  return typeof request?.getPattern === 'function';
}

type PreRequestHook = (execution: ExecutionContext, next: () => unknown) => unknown;

/** Only adds a hook if the app has one, because any hook makes all handlers wait for their subscription. */
export function noteArrivalsBeforeHooks(): void {
  const config = ApplicationConfig.prototype as { getGlobalPreRequestHooks?: () => PreRequestHook[] };
  const { getGlobalPreRequestHooks } = config;
  if (getGlobalPreRequestHooks === undefined) return;

  const firstHook: PreRequestHook = (execution, next) => {
    noteArrival(execution.getArgs());
    return next();
  };
  config.getGlobalPreRequestHooks = function () {
    const hooks = getGlobalPreRequestHooks.call(this);
    return hooks.length === 0 ? hooks : [firstHook, ...hooks];
  };
}

/**
 * Runs the interceptors of a call that has no `Delivery`. Nest subscribes to an Observable later.
 *
 * A derived promise would delay the response by a microtask, and a later response could overtake it. Nest returns the
 * result from an async function, which adopts a thenable as fast as the original promise.
 */
export function runInArrival(arrival: Arrival, step: () => unknown): unknown {
  if (!arrival.isBehindOthers) return step();

  const pending = Promise.resolve(arrival.run(step));
  const inArrival = (result: unknown): unknown =>
    isObservable(result) ? new Observable((subscriber) => arrival.run(() => result.subscribe(subscriber))) : result;

  return {
    then: (resolve: (result: unknown) => unknown, reject: (error: unknown) => unknown) =>
      pending.then((result) => resolve(inArrival(result)), reject),
  };
}
