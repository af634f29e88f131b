// Beside the usual path: a handler of ts-rest or oRPC only returns its work. An interceptor does that work, possibly
// one that is outside of ours.
import type { ExecutionContext, NestInterceptor } from '@nestjs/common';
// Before 7.2, rxjs exports its operators only from this path.
import { finalize } from 'rxjs/operators';

/**
 * Whether a handler returned something that cannot be sent, so that an interceptor must be going to call it. A handler
 * of ts-rest returns one function, or an object with one for each route. A handler of oRPC 1.15 returns a procedure,
 * which may be lazy.
 */
export function isDeferredWork(value: unknown): boolean {
  if (typeof value === 'function') return true;
  if (typeof value !== 'object' || value === null) return false;
  if (Object.hasOwn(value, '~orpc')) return true;

  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== null) return false;

  // Reading the fields could call getters.
  const isFunction = (key: string): boolean => typeof Object.getOwnPropertyDescriptor(value, key)?.value === 'function';
  const keys = Object.keys(value);
  if (keys.length > 0) return keys.every(isFunction);
  return Object.getOwnPropertySymbols(value).some(({ description }) => description === 'ORPC_LAZY_SYMBOL');
}

const CHAIN_END = Symbol('nestjs-redis-lock:chain-end');

type Execution = ExecutionContext & { [CHAIN_END]?: Promise<void> };

/** Becomes the outermost interceptor of a handler that has others outside `WithLockInterceptor`. */
export const chainEndInterceptor: NestInterceptor = {
  intercept(execution: Execution, next) {
    let onEnd!: () => void;
    execution[CHAIN_END] = new Promise((resolve) => {
      onEnd = resolve;
    });
    return next.handle().pipe(finalize(onEnd));
  },
};

/** Resolves when all interceptors of the handler have ended. Those of its class and of the app are not observed. */
export function chainEndOf(execution: Execution): Promise<void> | undefined {
  return execution[CHAIN_END];
}
