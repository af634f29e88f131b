import { runHolding } from '../../engine/scope/async-scope.js';
import { noteInterrupted } from '../../errors/interrupted-work.js';
import type { Lock } from '../../interfaces/lock.interface.js';
import { isThenable, startIfLazy } from '../../nest/reflection/thenable.js';
import { lossToThrow } from '../call/call-policy.js';
import { releaseAfterCall } from '../call/service-adapter.js';
import type { LockedMethod, DirectCall } from '../method/locked-method.js';
import { acquireForDirectCall, isAsyncIterable } from './direct-call.js';

export type Iteration = AsyncGenerator<unknown, unknown, unknown>;
type Values = AsyncIterable<unknown, unknown, unknown>;
type Step = IteratorResult<unknown, unknown>;

/**
 * Runs a method whose result is iterated, under its lock. The body of a generator starts when its caller requests the
 * first value, so the lock is acquired then. It is held until the iteration ends, or the caller leaves it.
 */
export async function* iterateLocked(call: DirectCall, acquire = acquireForDirectCall): Iteration {
  const decision = await acquire(call);
  if (decision.action === 'skip') {
    return isAsyncIterable(decision.fallback) ? yield* decision.fallback : decision.fallback;
  }

  const { lock } = decision;
  try {
    const result = within(lock, () => call.body(lock));
    // A promise that can itself be iterated is not awaited: it may resolve to something else.
    const values = isAsyncIterable(result) ? result : await within(lock, () => iterableOf(call.method, result));
    return yield* iterateWithin(lock, values, call.method);
  } catch (error) {
    if (lock !== undefined) noteInterrupted(error);
    throw error;
  } finally {
    if (lock !== undefined) await releaseAfterCall(lock);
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
 * Wraps an iterable so that each step runs in the async context of the lock, not in that of the caller. If the lock is
 * lost under `onLost: 'reject'`, the next step closes the iterator, which lets the method clean up, and throws.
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
