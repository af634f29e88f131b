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

/** A caller that awaits a mere iterable gets an iteration in its place, which acquires the lock again. */
const standIns = new WeakSet<object>();

/**
 * The result of a direct call of a method that is neither `async` nor `async *`.
 *
 * The method only runs once it has its lock, so nobody knows yet whether it will return a promise or an async iterable.
 * This object is both: callers can await it, or iterate it with `for await`. They can do both if the method's result
 * allows both, as the lists of Stripe, the queries of Mongoose and the processes of execa do. Each use acquires the
 * lock, but the method runs only once.
 *
 * A tracer takes this object for a promise, and hands the caller the result of `then()` instead. So that is a
 * `LazyResult` too, which iterates the value that it resolves with.
 *
 * Other members of the result, such as `cancel()` or `autoPagingToArray()`, do not reach the caller. They have to be
 * used inside the method. If the method returns an Observable, the call is refused (undeclared-observable.ts).
 */
export class LazyResult extends Promise<unknown> implements Iteration {
  /** Starts the call whose outcome settles this promise. It is cleared when it has been used. */
  #run: (() => void) | undefined;
  #iterate: (() => Iteration) | undefined;
  #iteration: Iteration | undefined;
  /** The name of the method, unless it declares a type that rules out an Observable. */
  #undeclared: string | undefined;
  /** Whether a failure reaches the caller or the log. */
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
      // The result of another locked method only shows what it is when it resolves.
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

    // The method has to run even if nobody awaits it, unless its caller has begun to iterate.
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
    // The promise may have started too, but a caller that iterates never awaits it. The iteration throws the error.
    this.#ignoreFailure();
    return (this.#iteration ??= this.#iterate?.() ?? iterateValueOf(this));
  }

  /** A caller that expects an Observable does not handle a rejection, which would end the process. */
  #ignoreIfRefusal(reason: unknown): void {
    if (isRefusal(reason)) this.#ignoreFailure();
  }

  /**
   * The caller has looked for `pipe()` or `subscribe()`, and may have got a `TypeError`. The call can then fail before
   * the method shows its Observable, as when the lock is taken. That rejection must not end the process either.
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

/** Asks for the lock before it is known how the result will be used. Otherwise a later caller could get ahead. */
class EarlyRequest {
  #unused: Promise<CallDecision> | undefined;

  constructor(
    call: DirectCall,
    private readonly asCaller: AsCaller,
  ) {
    this.#unused = (async () => acquireForDirectCall(call))();
    ignoreFailure(this.#unused);
  }

  /** The first use of the result gets the outcome of this request. Later ones ask again. */
  readonly acquire = (call: DirectCall): Promise<CallDecision> => {
    const decided = this.#unused ?? this.asCaller(() => acquireForDirectCall(call));
    this.#unused = undefined;
    return decided;
  };

  /** For a caller that has ended its iteration before the first value. */
  releaseIfUnused(): void {
    const release = (decision: CallDecision): unknown =>
      decision.action === 'run' && decision.lock !== undefined ? releaseAfterCall(decision.lock) : undefined;
    ignoreFailure(this.#unused?.then(release));
    this.#unused = undefined;
  }
}
