// The exceptions to the properties. Each one names the heading in docs/decorator.md or docs/other-libraries.md that
// states it.
import {
  is,
  isAbove,
  isAsync,
  isInterceptor,
  isIterated,
  isLock,
  usesArguments,
  type Layer,
  type Scenario,
} from './scenario.js';

export function isSupported(scenario: Scenario): boolean {
  const limits = [resolvesToIterable, runsTwiceAtOnce, abandonsWorkOfInterceptor];
  return !limits.some((applies) => applies(scenario)) && !carriedLayers(scenario).some(disturbsCarrier);
}

/** "Methods that are not handlers": the lock is held until the promise settles, even if its value is iterable. */
function resolvesToIterable(scenario: Scenario): boolean {
  return isIterated(scenario) && isAbove(scenario.stack, isLock, isAsync);
}

/** "Interceptors that retry or time out": attempts only take turns if the interceptor is above the lock. */
function runsTwiceAtOnce({ stack, result }: Scenario): boolean {
  const isUnderLock = stack.findIndex(is('calls twice')) < stack.findLastIndex(isLock);
  return stack.some(is('calls twice')) && !(isUnderLock && ['async', 'promise', 'lazy query'].includes(result));
}

/**
 * "Handlers of ts-rest and oRPC": a timeout releases the lock, although the work of their interceptor continues. Here
 * the time is up before that work begins, so it only runs if another interceptor awaits it.
 */
function abandonsWorkOfInterceptor({ stack }: Scenario): boolean {
  const interceptors = stack.filter(isInterceptor);
  const awaits = is('queues', 'locks');
  return isAbove(interceptors, is('does the work'), awaits) && isAbove(interceptors, awaits, is('times out'));
}

/** For each `@WithLock()` of a handler, the decorators between it and the one above. */
function carriedLayers({ host, stack }: Scenario): Layer[][] {
  if (host === 'provider') return [];

  const groups: Layer[][] = [[]];
  for (const layer of stack) {
    if (isLock(layer)) groups.push([]);
    else if (layer.decorator !== undefined) groups.at(-1)?.push(layer);
  }
  return groups.slice(0, -1);
}

/** "Decorators that wrap the method": the rules about the hidden argument. */
function disturbsCarrier(layers: readonly Layer[]): boolean {
  const isLost = layers.some(is('copies', 'names its parameters'));
  const isNeeded = layers.some(is('retries', 'queues'));
  const readsAppendedArgument = isAbove(layers, is('appends'), is('fills in', 'names its parameters'));
  return (isLost && isNeeded) || readsAppendedArgument;
}

/** "Interceptors that retry or time out": a retry keeps the lock while it waits for a queue in front of that lock. */
export function mayDeadlock({ host, stack }: Scenario): boolean {
  const innerInterceptors = stack.slice(0, stack.findLastIndex(isLock)).filter(isInterceptor).reverse();
  const steps = [...innerInterceptors, ...stack.filter((layer) => !isInterceptor(layer))];
  const afterRetry = steps.slice(steps.findIndex(is('retries')));
  return host !== 'provider' && steps.some(is('retries')) && isAbove(afterRetry, is('queues', 'locks'), usesArguments);
}

/** "A locked method that calls another": a queue can start a job in the async context of another caller. */
export function queueHidesLock({ stack }: Scenario, index: number): boolean {
  // Decorators run from the top down. Interceptors run before them, from the bottom up.
  const inner = isInterceptor(stack[index] ?? {})
    ? stack.filter((layer, at) => !isInterceptor(layer) || at < index)
    : stack.filter((layer, at) => !isInterceptor(layer) && at > index);
  return inner.some(is('queues'));
}

/** "Methods that are not handlers": if an iterable result is awaited first, its iteration asks for the lock anew. */
export function asksAgainToIterate(scenario: Scenario): boolean {
  return isIterated(scenario) && (scenario.instrument === 'tracer' || scenario.stack.some(isAsync));
}
