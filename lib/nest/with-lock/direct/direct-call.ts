// Locks a direct call, such as `this.orders.pay()`: one that Nest does not make for a request or a message. No
// interceptor runs, so the method's proxy acquires and releases the lock. See the header of ../with-lock.decorator.ts.
import { noteInterrupted } from '../../../api/errors/interrupted-work.js';
import { printValue } from '../../../api/errors/print-value.js';
import { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';
import type { LockHandle } from '../../../locks/engine/holder/lock-handle.js';
import { runHolding } from '../../../locks/engine/scope/async-scope.js';
import type { CancellationToken } from '../../../util/cancellation-token.js';
import { isThenable, startIfLazy } from '../../framework/reflection/thenable.js';
import type { RedisLockService } from '../../service/redis-lock.service.js';
import { acquireForCall } from '../call/acquire-for-call.js';
import { lossToThrow, type CallDecision } from '../call/call-policy.js';
import { isListenerCall, listenerOptionsOf } from '../call/listener-options.js';
import { requireRealService } from '../call/real-service.js';
import { failOnLoss, streamOf, type ResultStream } from '../call/result-stream.js';
import { watchStream } from '../call/stream-watch.js';
import { callContext } from '../key/key-context.js';
import { decoratorOf, type LockedMethod, type DirectCall } from '../method/locked-method.js';
import { findLockService } from './find-lock-service.js';

/**
 * Acquires the lock, runs an async method, and releases the lock. If the method returns a stream, the caller gets
 * it at once, and the release follows when the stream is over.
 *
 * Performance: this is not split up, because each extra async function would add a promise to every call.
 */
export async function callLocked(call: DirectCall, acquire = acquireForDirectCall): Promise<unknown> {
  const { method, body } = call;
  const decision = await acquire(call);
  if (decision.action === 'skip') return decision.fallback;

  const { lock } = decision;
  if (lock === undefined) return awaitable(method, body(undefined));

  let result: unknown;
  let stream: ResultStream | undefined;
  try {
    result = await runHolding(lock, () => awaitable(method, body(lock)));
    stream = streamOf(method, result);
  } catch (error) {
    noteInterrupted(error);
    throw error;
  } finally {
    const released = stream === undefined ? lock.releaseAfterCall() : undefined;
    if (released !== undefined) await released;
  }
  if (stream !== undefined) releaseAfterStream(method, lock, stream);

  const loss = lossToThrow(method, lock);
  if (loss !== undefined) throw loss;
  return result;
}

function releaseAfterStream(method: LockedMethod, lock: LockHandle, stream: ResultStream): void {
  const stopListening = failOnLoss(method, lock, stream);
  watchStream(method, stream, () => {
    stopListening?.();
    void lock.releaseAfterCall();
  });
}

export function acquireForDirectCall(call: DirectCall, cancellation?: CancellationToken): Promise<CallDecision> {
  const { method, args } = call;
  const service = serviceOf(call);
  const listener = isListenerCall(call) ? listenerOptionsOf(method) : undefined;
  return acquireForCall(method, service, callContext(method.target, args), { cancellation, listener });
}

/** Returns the lock service that Nest injected into the instance. If there is none, looks it up in the app. */
export function serviceOf({ method, self }: Pick<DirectCall, 'method' | 'self'>): RedisLockService {
  const injected = (self as { [property: symbol]: RedisLockService | undefined } | undefined)?.[method.serviceProperty];
  return requireRealService(method, injected ?? findLockService(method, self));
}

/**
 * Checks that a method returned a promise or another thenable. Some thenables, such as ORM queries, only start on
 * `then()`, so this function starts them. Call it in the lock's async context, so that the query runs there too.
 *
 * @throws {RedisLockOptionsError} if the result is not a thenable. Locking would turn a synchronous result into a
 *   promise, which the method's callers do not expect.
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
