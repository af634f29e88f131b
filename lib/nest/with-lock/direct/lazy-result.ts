import { isObservable } from 'rxjs';
import { inMicrotask } from '../../../util/time/real-time.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import { ignoreFailure, isThenable } from '../../framework/reflection/thenable.js';
import type { CallDecision } from '../call/call-policy.js';
import { streamOf } from '../call/result-stream.js';
import type { MethodBody, DirectCall } from '../method/locked-method.js';
import { captureCaller, type AsCaller } from './caller-context.js';
import { acquireForDirectCall, callLocked, isAsyncIterable } from './direct-call.js';
import { iterateLocked, type Iteration } from './locked-iteration.js';
import { watchMissingMembers } from './missing-members.js';
import { isRefusal, refuseObservable } from './undeclared-observable.js';

/**
 * The generators that we have returned in place of a method's own async iterable.
 *
 * In `const rows = await this.rows()`, the lock is released before the caller iterates `rows`. So if the method returns
 * a non-thenable async iterable, the caller gets a generator that acquires the lock again while it iterates. A stream
 * needs none, because it keeps the lock.
 */
const standIns = new WeakSet<object>();

/**
 * A result that is both a promise and an async iterator. The app gets one from a locked method whose kind of result is
 * unknown: the method is neither `async` nor `async *`, and does not declare an Observable. The call must return at
 * once, but the real result only exists after the lock is acquired.
 *
 * Callers can use `await` or `for await`. They can use both if the real result allows it, as Stripe lists, Mongoose
 * queries and execa processes do. Each use acquires the lock, but the method runs only once.
 *
 * Limits:
 * - Callers cannot use other members of the real result, such as `cancel()` or `autoPagingToArray()`.
 * - If the real result is an Observable, the call fails (undeclared-observable.ts).
 */
export class LazyResult extends Promise<unknown> implements Iteration {
  /** Starts the locked call that settles this promise. Cleared on first use, so that the call starts only once. */
  #run: (() => void) | undefined;
  #iterate: (() => Iteration) | undefined;
  #iteration: Iteration | undefined;
  /** The method's name, for the log. Only set for a method of unknown return type, which might return an Observable. */
  #undeclared: string | undefined;
  /** True once the caller has awaited or iterated this result, or its error was logged. No further log is needed. */
  #isHandled = false;

  static {
    watchMissingMembers(this, ['pipe', 'subscribe'], (result) => {
      if (#undeclared in result) result.#logFailureIfUnused();
    });
  }

  static begin(call: DirectCall, { mayBeObservable }: { readonly mayBeObservable: boolean }): LazyResult {
    const { target } = call.method;
    const asCaller = captureCaller();
    let outcome: { readonly result: unknown } | undefined;
    const bodyOnce: MethodBody = (lock) => {
      outcome ??= { result: call.body(lock) };
      return outcome.result;
    };

    const request = new EarlyRequest(call, asCaller);
    const iteratedBody: MethodBody = (lock) => asCaller(() => bodyOnce(lock));
    const iterate = (): Iteration => iterateLocked({ ...call, body: iteratedBody }, request.acquire);
    const standIn = (): Iteration => {
      const iteration = iterate();
      standIns.add(iteration);
      return iteration;
    };
    const awaitedBody: MethodBody = (lock) => {
      const result = bodyOnce(lock);
      // This method returned the result of another locked method. That result may resolve to a generator that acquires
      // only the other method's lock. Replace it with our own generator, so that iterating holds both locks.
      if (result instanceof LazyResult) {
        return result.then((value) => (standIns.has(value as object) ? standIn() : value));
      }
      if (isThenable(result)) return result;
      if (isAsyncIterable(result)) return Promise.resolve(streamOf(call.method, result) ? result : standIn());
      return isObservable(result) ? refuseObservable(target) : result;
    };

    let resolve!: (value: unknown) => void;
    const lazy = new LazyResult((settle) => {
      resolve = settle;
    });
    lazy.#iterate = iterate;
    lazy.#undeclared = mayBeObservable ? target : undefined;
    lazy.#run = () => {
      const called = asCaller(() => callLocked({ ...call, body: awaitedBody }, request.acquire));
      called.catch((reason: unknown) => lazy.#ignoreIfRefusal(reason));
      lazy.#iterate = () => iterateAfter(call, called, iterate);
      resolve(called);
    };

    // Start the call even if nobody awaits it (fire and forget). Wait one microtask first: if the caller starts
    // iterating by then, the iteration runs the method instead.
    inMicrotask(() => {
      if (lazy.#iteration === undefined) lazy.#start();
      else request.releaseIfUnused();
    });
    return lazy;
  }

  /**
   * Returns another `LazyResult`, because a tracing decorator may hand `result.then(…)` to a caller that uses
   * `for await`. The loop then iterates the value that the new promise resolves with.
   */
  override then<Value = unknown, Reason = never>(
    onValue?: ((value: unknown) => Value | PromiseLike<Value>) | null,
    onError?: ((reason: unknown) => Reason | PromiseLike<Reason>) | null,
  ): Promise<Value | Reason> {
    this.#isHandled = true;
    this.#start();
    const derived = super.then(onValue, onError) as LazyResult;
    derived.#undeclared = this.#undeclared;
    void super.then(undefined, (reason: unknown) => derived.#ignoreIfRefusal(reason));
    return derived as Promise<Value | Reason>;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return(undefined);
  }

  next(sent?: unknown): Promise<IteratorResult<unknown, unknown>> {
    return this.#openIteration().next(sent);
  }

  return(value: unknown): Promise<IteratorResult<unknown, unknown>> {
    return this.#openIteration().return(value);
  }

  throw(error: unknown): Promise<IteratorResult<unknown, unknown>> {
    return this.#openIteration().throw(error);
  }

  #openIteration(): Iteration {
    // This promise may reject too, but a caller that iterates never awaits it. Suppress that unhandled rejection: the
    // caller gets the error from the iteration.
    this.#ignoreFailure();
    return (this.#iteration ??= this.#iterate?.() ?? iterateValueOf(this));
  }

  /**
   * Prevents an unhandled rejection for one error: the method returned an Observable without declaring that return
   * type. Its caller expects an Observable and attaches no `catch()`, so the rejection would crash the process.
   */
  #ignoreIfRefusal(reason: unknown): void {
    if (isRefusal(reason)) this.#ignoreFailure();
  }

  /**
   * Logs a rejection that the caller does not handle, instead of letting it crash the process.
   *
   * A caller that reads `pipe` or `subscribe` triggers this. That caller probably mistakes this promise for an
   * Observable, and will never await it. So every error must be caught, even one from before the method runs, such as
   * "the lock is already held".
   */
  #logFailureIfUnused(): void {
    const target = this.#undeclared;
    if (target === undefined) return;

    void super.then(undefined, (reason: unknown) => {
      if (!this.#isHandled) lockLog.takenForObservable(target, reason);
      this.#isHandled = true;
    });
  }

  #ignoreFailure(): void {
    this.#isHandled = true;
    void super.then(undefined, () => undefined);
  }

  #start(): void {
    const run = this.#run;
    this.#run = undefined;
    run?.();
  }
}

/**
 * Iterates the result of a call that has already started. If that result is a stream, it still holds the call's lock.
 * So it is iterated directly, because acquiring the lock again would wait for the stream itself.
 */
async function* iterateAfter({ method }: DirectCall, called: Promise<unknown>, iterate: () => Iteration): Iteration {
  const result = await called.catch(() => undefined);
  return yield* isAsyncIterable(result) && streamOf(method, result) ? result : iterate();
}

async function* iterateValueOf(promise: Promise<unknown>): Iteration {
  return yield* (await promise) as AsyncIterable<unknown, unknown, unknown>;
}

/**
 * Starts acquiring the lock as soon as the method is called, before the result is awaited or iterated. This keeps the
 * call's place in the queue: otherwise a later call could get the lock first.
 */
class EarlyRequest {
  #unused: Promise<CallDecision> | undefined;

  constructor(
    call: DirectCall,
    private readonly asCaller: AsCaller,
  ) {
    this.#unused = Promise.try(acquireForDirectCall, call);
    ignoreFailure(this.#unused);
  }

  /** Acquires the lock. The first call reuses the attempt that the constructor started. Later calls start a new one. */
  readonly acquire = (call: DirectCall): Promise<CallDecision> => {
    const decided = this.#unused ?? this.asCaller(() => acquireForDirectCall(call));
    this.#unused = undefined;
    return decided;
  };

  /**
   * Releases the lock that the constructor requested in advance, if nothing has used it. For example, the caller may
   * close the iterator before the first `next()`, so that the method never runs.
   */
  releaseIfUnused(): void {
    const release = (decision: CallDecision): unknown =>
      decision.action === 'run' ? decision.lock?.releaseAfterCall() : undefined;
    ignoreFailure(this.#unused?.then(release));
    this.#unused = undefined;
  }
}
