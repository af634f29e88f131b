import { isObservable } from 'rxjs';
import { inMicrotask } from '../../engine/time/real-time.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import { ignoreFailure, isThenable } from '../../nest/reflection/thenable.js';
import type { CallDecision } from '../call/call-policy.js';
import { releaseAfterCall } from '../call/service-adapter.js';
import type { MethodBody, DirectCall } from '../method/locked-method.js';
import { captureCaller, type AsCaller } from './caller-context.js';
import { acquireForDirectCall, callLocked, isAsyncIterable } from './direct-call.js';
import { iterateLocked, type Iteration } from './locked-iteration.js';
import { watchMissingMembers } from './missing-members.js';
import { isRefusal, refuseObservable } from './undeclared-observable.js';

/**
 * The generators that callers receive when they `await` a locked method that returns a non-thenable async iterable. The
 * lock is released when that `await` ends, so the generator wraps the iterable and reacquires the lock to iterate.
 */
const standIns = new WeakSet<object>();

/**
 * What a direct call returns if the locked method is neither `async` nor `async *`, and does not declare an Observable.
 *
 * The call must return at once, but the method only runs after the lock is acquired. So it is not yet known whether the
 * method returns a promise or an async iterable. This object is both: callers can await it, or iterate it with
 * `for await`. They can do both if the method's result allows both, as Stripe lists, Mongoose queries and execa
 * processes do. Each use acquires the lock, but the method runs only once.
 *
 * A tracing wrapper treats this object as a promise, and returns `result.then(…)` to the caller. To keep `for await`
 * working, `then()` also returns a `LazyResult`, which iterates the value that it resolves with.
 *
 * Other members of the method's result, such as `cancel()` or `autoPagingToArray()`, are only available inside the
 * method. If the method returns an Observable, the call is refused (undeclared-observable.ts).
 */
export class LazyResult extends Promise<unknown> implements Iteration {
  /** Starts the locked call that settles this promise. Cleared on first use, so that the call starts only once. */
  #run: (() => void) | undefined;
  #iterate: (() => Iteration) | undefined;
  #iteration: Iteration | undefined;
  /** The method's name, for the log. Only set if its return type is unknown, so it might return an Observable. */
  #undeclared: string | undefined;
  /** True once a rejection needs no logging: the caller awaited or iterated this result, or it was logged. */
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
      // The method returned another locked method's result. If that resolves to a stand-in generator, return our own
      // stand-in instead, so that iterating reacquires this method's lock as well as the inner one.
      if (result instanceof LazyResult) {
        return result.then((value) => (standIns.has(value as object) ? standIn() : value));
      }
      if (isThenable(result)) return result;
      if (isAsyncIterable(result)) return Promise.resolve(standIn());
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
   * Suppresses the unhandled rejection if the call failed because the method returned an undeclared Observable. The
   * caller expects an Observable and attaches no `catch()`, so the rejection would crash the process.
   */
  #ignoreIfRefusal(reason: unknown): void {
    if (isRefusal(reason)) this.#ignoreFailure();
  }

  /**
   * Logs a rejection that the caller does not handle, instead of letting it crash the process.
   *
   * Called when the caller reads `pipe` or `subscribe`, which suggests that it expects an Observable and will never
   * await this promise. `#ignoreIfRefusal()` is not enough: the call can fail before the method returns its Observable,
   * for example because the lock is already held.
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
    this.#unused = (async () => acquireForDirectCall(call))();
    ignoreFailure(this.#unused);
  }

  /** Returns the acquisition that the constructor started, the first time. After that, starts a new one each time. */
  readonly acquire = (call: DirectCall): Promise<CallDecision> => {
    const decided = this.#unused ?? this.asCaller(() => acquireForDirectCall(call));
    this.#unused = undefined;
    return decided;
  };

  /** Releases the lock if `acquire` was never called, as when the caller closes the iterator before any `next()`. */
  releaseIfUnused(): void {
    const release = (decision: CallDecision): unknown =>
      decision.action === 'run' && decision.lock !== undefined ? releaseAfterCall(decision.lock) : undefined;
    ignoreFailure(this.#unused?.then(release));
    this.#unused = undefined;
  }
}
