// The documented limits of `@WithLock()`, for which the test relaxes its checks. The quotes below are the headings in
// docs/decorator-reference.md or docs/other-libraries.md that state each limit.
import {
  is,
  isAbove,
  isAsync,
  isInterceptor,
  isIterated,
  isLock,
  QUEUES,
  RETRIES,
  usesArguments,
  WAITS,
  type Layer,
  type Scenario,
} from './scenario.js';

export function isSupported(scenario: Scenario): boolean {
  const limits = [resolvesToIterable, runsTwiceAtOnce, abandonsWorkOfInterceptor, timesOutBelowLock];
  return !limits.some((applies) => applies(scenario)) && !carriedLayers(scenario).some(disturbsCarrier);
}

/** "Methods that are not handlers": the lock is held until the promise settles, even if its value is iterable. */
function resolvesToIterable(scenario: Scenario): boolean {
  return isIterated(scenario) && isAbove(scenario.stack, isLock, isAsync);
}

/** "Interceptors that retry or time out": parallel attempts only take turns if their interceptor is above the lock. */
function runsTwiceAtOnce({ stack, result }: Scenario): boolean {
  const isUnderLock = stack.findIndex(is('calls twice')) < stack.findLastIndex(isLock);
  return stack.some(is('calls twice')) && !(isUnderLock && ['async', 'promise', 'lazy query'].includes(result));
}

/**
 * "ts-rest and oRPC handlers": a timeout releases the lock, although the interceptor that does the work continues. In
 * this test, the timeout comes before the work begins, so the work only runs if an interceptor in between awaits it.
 */
function abandonsWorkOfInterceptor({ stack }: Scenario): boolean {
  const interceptors = stack.filter(isInterceptor);
  const awaits = is(...WAITS);
  return isAbove(interceptors, is('does the work'), awaits) && isAbove(interceptors, awaits, is('times out'));
}

/** "Interceptors that retry or time out": a timeout decorator below the lock releases it while the method runs. */
function timesOutBelowLock({ stack, calls }: Scenario): boolean {
  const stalls = calls.some(({ runs }) => runs.includes('stalls'));
  return stalls && isAbove(stack, isLock, ({ decorator }) => decorator === 'times out');
}

/** For each `@WithLock()` of a handler, the decorators above it, up to the next `@WithLock()`. */
function carriedLayers({ host, stack }: Scenario): Layer[][] {
  if (host === 'provider') return [];

  const groups: Layer[][] = [[]];
  for (const layer of stack) {
    if (isLock(layer)) groups.push([]);
    else if (layer.decorator !== undefined) groups.at(-1)?.push(layer);
  }
  return groups.slice(0, -1);
}

/** "Decorators that wrap the method": whether the layers break a rule for the argument that identifies the request. */
function disturbsCarrier(layers: readonly Layer[]): boolean {
  const isLost = layers.some(is('copies', 'names its parameters'));
  const isNeeded = layers.some(is(...RETRIES, ...QUEUES));
  const readsAppendedArgument = isAbove(layers, is('appends'), is('fills in', 'names its parameters'));
  return (isLost && isNeeded) || readsAppendedArgument;
}

/** "Interceptors that retry or time out": a retry holds its lock while it queues behind a call that needs that lock. */
export function mayDeadlock({ host, stack }: Scenario): boolean {
  const innerInterceptors = stack.slice(0, stack.findLastIndex(isLock)).filter(isInterceptor).reverse();
  const steps = [...innerInterceptors, ...stack.filter((layer) => !isInterceptor(layer))];
  // Two attempts that start together stay together in a queue, unless it reorders them.
  const repeats = stack.some(is('reorders')) ? is(...RETRIES, 'calls twice') : is(...RETRIES);
  const afterRetry = steps.slice(steps.findIndex(repeats));
  return (
    host !== 'provider' && steps.some(repeats) && isAbove(afterRetry, is('queues', 'reorders', 'locks'), usesArguments)
  );
}

/** "Queues and pools": a queue can start a job in the async context of another caller. */
export function queueHidesLock({ stack }: Scenario, index: number): boolean {
  // Decorators run from the top down. Interceptors run before them, from the bottom up.
  const inner = isInterceptor(stack[index] ?? {})
    ? stack.filter((layer, at) => !isInterceptor(layer) || at < index)
    : stack.filter((layer, at) => !isInterceptor(layer) && at > index);
  return inner.some(is(...QUEUES));
}

/** "Methods that are not handlers": an iterable that is awaited first requests the lock again when it is iterated. */
export function asksAgainToIterate(scenario: Scenario): boolean {
  return isIterated(scenario) && (scenario.instrument === 'tracer' || scenario.stack.some(isAsync));
}

/** "Decorators that wrap the method": a wrapper that copies no metadata hides layers, unless it proxies a lock. */
export function wrapperHidesLayer({ stack }: Scenario, index: number): boolean {
  const replacesMethod = (layer: Layer): boolean => isLock(layer) || layer.decorator !== undefined;
  const isProxyOfLock = (layer: Layer, at: number): boolean =>
    layer.wrapsBy === 'Proxy' && isLock(stack.slice(at + 1, index).find(replacesMethod) ?? {});
  return stack.slice(0, index).some((layer, at) => layer.isBare && !isProxyOfLock(layer, at));
}

/** "Methods that are not handlers": an `async *` method is locked from the request for its first value. */
export function makesKeyInIteration({ result }: Scenario): boolean {
  return result === 'generator';
}

/** "Methods that are not handlers": `@WithLock()` returns its own promise, so it starts a lazy query itself. */
export function startsQueryItself({ result, stack }: Scenario): boolean {
  return result === 'lazy query' && isAbove(stack, is('sets the context'), isLock);
}
