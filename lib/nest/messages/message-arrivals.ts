/*
 * Finds the `Arrival` of a message. Nest calls the guards or the interceptors of a singleton as soon as a message has
 * arrived. A request-scoped controller has to be created first, which also delays the later handlers of its event.
 */
import { ContextIdFactory } from '@nestjs/core';
import { isObservable, Observable } from 'rxjs';
import { Arrival } from '../../engine/scope/arrival.js';

/** Nest's `RequestContextHost`. `context` is the second argument of each handler of the message. */
interface ScopedMessage {
  readonly context?: unknown;
  readonly getPattern?: unknown;
}

/** By the list of arguments that guards and interceptors share, or by the context of a request-scoped message. */
const arrivals = new WeakMap<object, Arrival>();

/** For the guards. The interceptors of that call get the same arrival. */
export function noteArrival(args: readonly unknown[]): Arrival {
  const arrival = arrivalOf(args);
  arrivals.set(args, arrival);
  return arrival;
}

/** A message that has waited for I/O since it was noted arrives anew. */
export function arrivalOf(args: readonly unknown[]): Arrival {
  return currentArrivalBy(args) ?? currentArrivalBy(args[1]) ?? new Arrival();
}

function currentArrivalBy(id: unknown): Arrival | undefined {
  const arrival = arrivals.get(id as object);
  return arrival?.isOver === false ? arrival : undefined;
}

/** Nest asks for the ID of a message's scope just before it creates a request-scoped controller. */
export function noteScopedArrivals(): void {
  const getByRequest = Reflect.get(ContextIdFactory, 'getByRequest');

  ContextIdFactory.getByRequest = function (this: unknown, request, ...rest) {
    const { context } = isScopedMessage(request) ? request : {};
    const isNew = typeof context === 'object' && context !== null && currentArrivalBy(context) === undefined;
    if (isNew) arrivals.set(context, new Arrival());

    return getByRequest.call(this, request, ...rest);
  };
}

function isScopedMessage(request: ScopedMessage | undefined): request is ScopedMessage {
  return typeof request?.getPattern === 'function';
}

/** Runs the guards or the interceptors of a call that has no `Delivery`. Nest subscribes to an Observable later. */
export function runInArrival(arrival: Arrival, step: () => unknown): unknown {
  if (!arrival.isBehindOthers) return step();

  return Promise.resolve(arrival.run(step)).then((result) =>
    isObservable(result) ? new Observable((subscriber) => arrival.run(() => result.subscribe(subscriber))) : result,
  );
}
