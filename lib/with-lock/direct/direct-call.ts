// A direct call acquires and releases in the proxy. The header of ../with-lock.decorator.ts compares it with a request.
import { runHolding } from '../../engine/scope/async-scope.js';
import type { CancellationToken } from '../../engine/util/cancellation-token.js';
import { noteInterrupted } from '../../errors/interrupted-work.js';
import { printValue } from '../../errors/print-value.js';
import { RedisLockOptionsError } from '../../errors/redis-lock-options.error.js';
import { isThenable, startIfLazy } from '../../nest/reflection/thenable.js';
import type { RedisLockService } from '../../service/redis-lock.service.js';
import { acquireForCall } from '../call/acquire-for-call.js';
import { lossToThrow, type CallDecision } from '../call/call-policy.js';
import { adapterOf, releaseAfterCall } from '../call/service-adapter.js';
import { callContext } from '../key/key-context.js';
import { decoratorOf, type LockedMethod, type DirectCall } from '../method/locked-method.js';
import { findLockService } from './find-lock-service.js';

/**
 * Runs an async method under its lock. It holds the lock as `LockEngine.hold()` does, but cannot call that method: the
 * service may be a mock, which has no engine.
 *
 * Performance: this is one function, because each further async function would add a promise to every call.
 */
export async function callLocked(call: DirectCall, acquire = acquireForDirectCall): Promise<unknown> {
  const { method, body } = call;
  const decision = await acquire(call);
  if (decision.action === 'skip') return decision.fallback;

  const { lock } = decision;
  if (lock === undefined) return awaitable(method, body(undefined));

  let result: unknown;
  try {
    result = await runHolding(lock, () => awaitable(method, body(lock)));
  } catch (error) {
    noteInterrupted(error);
    throw error;
  } finally {
    const released = releaseAfterCall(lock);
    if (released !== undefined) await released;
  }

  const loss = lossToThrow(method, lock);
  if (loss !== undefined) throw loss;
  return result;
}

export function acquireForDirectCall(call: DirectCall, cancellation?: CancellationToken): Promise<CallDecision> {
  const { method, args } = call;
  return acquireForCall(method, adapterOf(serviceOf(call)), callContext(method.target, args), cancellation);
}

/** The lock service that Nest has injected into the instance, or else that of its app. */
export function serviceOf({ method, self }: Pick<DirectCall, 'method' | 'self'>): RedisLockService {
  const injected = (self as { [property: symbol]: RedisLockService | undefined } | undefined)?.[method.serviceProperty];
  return injected ?? findLockService(method, self);
}

/**
 * Checks that a method returned a promise, and starts it if it is lazy. Call this in the async context of the lock.
 *
 * @throws {RedisLockOptionsError} for any other result. The lock would turn it into a promise, which the method's
 *   callers do not expect.
 */
export function awaitable(method: LockedMethod, result: unknown): PromiseLike<unknown> {
  if (isThenable(result)) return startIfLazy(result);

  const value = printValue(result);
  const message = `${method.target} has ${decoratorOf(method)} but returned ${value} instead of a promise. Make it async.`;
  throw new RedisLockOptionsError({ option: method.target, message });
}

export function isAsyncIterable(value: unknown): value is AsyncIterable<unknown, unknown, unknown> {
  return typeof (value as Partial<AsyncIterable<unknown>> | null | undefined)?.[Symbol.asyncIterator] === 'function';
}
