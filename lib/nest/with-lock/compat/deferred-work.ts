// Special case: a ts-rest or oRPC handler does not do its work itself. It returns a function or a procedure, which the
// ts-rest or oRPC interceptor calls later. The lock must cover this *deferred work*, even if that interceptor runs
// outside `WithLockInterceptor`.
import type { ExecutionContext, NestInterceptor } from '@nestjs/common';
// Before 7.2, rxjs exports its operators only from this path.
import { finalize } from 'rxjs/operators';

/**
 * True if a handler's result is code for an interceptor to call, and not a response body. A ts-rest handler returns a
 * function, or an object with one function per route. An oRPC 1.15 handler returns a procedure, which may be lazy.
 */
export function isDeferredWork(value: unknown): boolean {
  if (typeof value === 'function') return true;
  if (typeof value !== 'object' || value === null) return false;
  if (Object.hasOwn(value, '~orpc')) return true;

  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== null) return false;

  // Use property descriptors, because reading the fields could trigger the app's getters.
  const isFunction = (key: string): boolean => typeof Object.getOwnPropertyDescriptor(value, key)?.value === 'function';
  const keys = Object.keys(value);
  if (keys.length > 0) return keys.every(isFunction);
  return Object.getOwnPropertySymbols(value).some(({ description }) => description === 'ORPC_LAZY_SYMBOL');
}

const CHAIN_END = Symbol('nestjs-redis-lock:chain-end');

type Execution = ExecutionContext & { [CHAIN_END]?: Promise<void> };

/**
 * Records when a handler's interceptors have finished, for `chainEndOf()`. At startup, it is added as the outermost
 * interceptor of each handler that has other interceptors outside `WithLockInterceptor`.
 */
export const chainEndInterceptor: NestInterceptor = {
  intercept(execution: Execution, next) {
    const { promise, resolve: onEnd }: PromiseWithResolvers<void> = Promise.withResolvers();
    execution[CHAIN_END] = promise;
    return next.handle().pipe(finalize(onEnd));
  },
};

/**
 * Resolves when the handler's own interceptors have finished. It does not wait for class-level or global ones. Returns
 * `undefined` if the handler has no `chainEndInterceptor`.
 */
export function chainEndOf(execution: Execution): Promise<void> | undefined {
  return execution[CHAIN_END];
}
