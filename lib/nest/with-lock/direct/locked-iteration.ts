import { noteInterrupted } from '../../../api/errors/interrupted-work.js';
import type { Lock } from '../../../api/interfaces/lock.interface.js';
import { runHolding } from '../../../locks/engine/scope/async-scope.js';
import { isThenable, startIfLazy } from '../../framework/reflection/thenable.js';
import { lossToThrow } from '../call/call-policy.js';
import type { LockedMethod, DirectCall } from '../method/locked-method.js';
import { acquireForDirectCall, isAsyncIterable } from './direct-call.js';

export type Iteration = AsyncGenerator<unknown, unknown, unknown>;
type Values = AsyncIterable<unknown, unknown, unknown>;
type Step = IteratorResult<unknown, unknown>;

/**
 * Runs a method that returns an async iterable, and holds its lock until the iteration ends or the caller stops. As in
 * any generator, nothing here runs before the first `next()`.
 *
 * @param acquire - acquires the lock. Override it to reuse an acquisition that has already started.
 */
export async function* iterateLocked(call: DirectCall, acquire = acquireForDirectCall): Iteration {
  const decision = await acquire(call);
  if (decision.action === 'skip') {
    return isAsyncIterable(decision.fallback) ? yield* decision.fallback : decision.fallback;
  }

  const { lock } = decision;
  try {
    const result = within(lock, () => call.body(lock));
    // If the result is both thenable and iterable, iterate it directly. Awaiting it may give something else: a Mongoose
    // query resolves to an array.
    const values = isAsyncIterable(result) ? result : await within(lock, () => iterableOf(call.method, result));
    return yield* iterateWithin(lock, values, call.method);
  } catch (error) {
    if (lock !== undefined) noteInterrupted(error);
    throw error;
  } finally {
    if (lock !== undefined) await lock.releaseAfterCall();
  }
}

function within<T>(lock: Lock | undefined, body: () => T): T {
  return lock === undefined ? body() : runHolding(lock, body);
}

async function iterableOf({ target }: LockedMethod, result: unknown): Promise<Values> {
  const values = isThenable(result) ? await startIfLazy(result) : result;
  if (isAsyncIterable(values)) return values;
  throw new TypeError(`${target} returned something that is not async iterable. Await its result instead.`);
}

/**
 * Wraps an iterable so that each step runs in the lock's async context instead of the caller's. If the lock is lost
 * under `onLost: 'reject'`, the next step closes the iterator so that the method can clean up, and then throws.
 */
function iterateWithin(lock: Lock | undefined, values: Values, method: LockedMethod): Values {
  const iterator = within(lock, () => values[Symbol.asyncIterator]());
  const close = async (value?: unknown): Promise<Step> =>
    (await within(lock, () => iterator.return?.(value))) ?? { done: true, value };

  const step = async (advance: () => Promise<Step>): Promise<Step> => {
    const result = await within(lock, advance);
    const loss = lossToThrow(method, lock);
    if (loss === undefined) return result;

    if (result.done !== true) await close();
    throw loss;
  };

  return {
    [Symbol.asyncIterator]: () => ({
      next: (sent) => step(() => iterator.next(sent)),
      return: close,
      throw: async (error) => {
        if (iterator.throw !== undefined) return step(() => iterator.throw?.(error) as Promise<Step>);
        await close();
        throw error;
      },
    }),
  };
}
