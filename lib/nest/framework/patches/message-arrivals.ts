/*
 * Gives each microservice message an `Arrival`: its position among the messages received together, which decides the
 * order of their lock requests. Usually that happens when Nest calls the handler's guards or interceptors. In two cases
 * Nest calls them too late to show the order, so this file hooks into an earlier step:
 *
 * - A request-scoped controller has to be created first, which also delays the later handlers of its event.
 * - Behind the pre-request hooks of Nest 12, a handler only starts when the transport subscribes to it.
 */
import type { ExecutionContext } from '@nestjs/common';
import { ApplicationConfig, ContextIdFactory } from '@nestjs/core';
import { isObservable, Observable } from 'rxjs';
import { Arrival } from '../../../locks/engine/scope/arrival.js';
import { changedInternalError } from '../reflection/changed-internal.js';

/** Nest's `RequestContextHost`. `context` is the second argument of each handler of the message. */
interface ScopedMessage {
  readonly context?: unknown;
  readonly getPattern?: unknown;
}

/** Arrivals by argument array. Nest passes the same array to a handler's pre-request hooks, guards and interceptors. */
const arrivalsByArgs = new WeakMap<object, Arrival>();
const arrivalsByContext = new WeakMap<object, Arrival>();

/** Returns the message's `Arrival`, and stores it so that the handler's later steps get the same one. */
export function noteArrival(args: readonly unknown[]): Arrival {
  const arrival = arrive(args);
  arrivalsByArgs.set(args, arrival);
  return arrival;
}

/**
 * Returns the `Arrival` that an earlier step stored for this message. Creates a new one if there is none, or if it has
 * expired because the message has since waited for I/O.
 */
export function arrive(args: readonly unknown[]): Arrival {
  const [, context] = args;
  return unlessOver(arrivalsByArgs.get(args)) ?? unlessOver(arrivalsByContext.get(context as object)) ?? new Arrival();
}

function unlessOver(arrival: Arrival | undefined): Arrival | undefined {
  return arrival?.isOver === false ? arrival : undefined;
}

/**
 * Records each message's arrival before Nest creates a request-scoped controller for it. To do so, this patches
 * `ContextIdFactory.getByRequest()`, which Nest calls just before.
 */
export function noteArrivalsBeforeScopes(): void {
  const getByRequest = ContextIdFactory.getByRequest.bind(ContextIdFactory);

  ContextIdFactory.getByRequest = (request, ...rest) => {
    const { context } = isScopedMessage(request) ? request : {};
    if (typeof context === 'object' && context !== null) {
      arrivalsByContext.set(context, unlessOver(arrivalsByContext.get(context)) ?? new Arrival());
    }
    return getByRequest(request, ...rest);
  };
}

function isScopedMessage(request: ScopedMessage | undefined): request is ScopedMessage {
  return typeof request?.getPattern === 'function';
}

type PreRequestHook = (execution: ExecutionContext, next: () => unknown) => unknown;

/**
 * Prepends a pre-request hook that records each message's arrival. An app without such hooks gets none, because with
 * any hook, Nest delays every handler until the transport subscribes to it.
 *
 * @throws {RedisLockOptionsError} when Nest has such hooks, but no longer reads them through the patched method.
 */
export function noteArrivalsBeforeHooks(): void {
  const config = ApplicationConfig.prototype as { getGlobalPreRequestHooks?: () => PreRequestHook[] };
  if (!('registerPreRequestHook' in config)) return;

  const { getGlobalPreRequestHooks } = config;
  if (getGlobalPreRequestHooks === undefined) {
    throw changedInternalError('@nestjs/core', 'getGlobalPreRequestHooks()', 'keep messages in order');
  }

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
 * Runs the interceptors (`step`) of a gRPC call inside its `Arrival`, so that it requests its locks in
 * arrival order. If the result is an Observable, Nest's later subscription runs inside the `Arrival` too.
 *
 * This returns a thenable, because `pending.then()` would delay the response by a microtask, and a later response could
 * be sent first. Nest returns the result from an async function, which adopts a thenable as fast as the original
 * promise.
 */
export function runInArrival(arrival: Arrival, step: () => unknown): unknown {
  if (!arrival.isBehindOthers) return step();

  const pending = Promise.resolve(arrival.run(step));
  return {
    then: (resolve: (result: unknown) => unknown, reject: (error: unknown) => unknown) =>
      pending.then((result) => resolve(subscribedInArrival(arrival, result)), reject),
  };
}

/** If a handler's result is an Observable, returns one whose subscription runs inside the `Arrival`. */
export function subscribedInArrival(arrival: Arrival, result: unknown): unknown {
  if (!isObservable(result)) return result;
  return new Observable((subscriber) => arrival.run(() => result.subscribe(subscriber)));
}
