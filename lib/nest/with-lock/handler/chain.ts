import { AsyncResource } from 'node:async_hooks';
import { types } from 'node:util';
import type { ExecutionContext } from '@nestjs/common';
import type { Observer, Subscriber, Subscription, Unsubscribable } from 'rxjs';
import { noteInterrupted } from '../../../api/errors/interrupted-work.js';
import type { Lock } from '../../../api/interfaces/lock.interface.js';
import { currentScope, runInScope } from '../../../locks/engine/scope/async-scope.js';
import { CancellationToken } from '../../../util/cancellation-token.js';
import { afterPromises, inMicrotask } from '../../../util/time/real-time.js';
import { WaitGroup } from '../../../util/wait-group.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import { ignoreFailure, isEager, startIfLazy } from '../../framework/reflection/thenable.js';
import { closeOf } from '../../framework/transports/connection-close.js';
import { CLIENT_GONE, responseOf } from '../../framework/transports/http.transport.js';
import { isUnsubscribedByDisconnect, toTransportError } from '../../framework/transports/transports.js';
import { lossToThrow } from '../call/call-policy.js';
import { asObservable } from '../direct/locked-observable.js';
import type { LockedMethod } from '../method/locked-method.js';
import type { HangUp } from './hang-up.js';
import { responseEnd, responseEndAfterError, serverlessResponseEnd } from './response-end.js';

/** How the chain ended. `context` is the async context at that moment, which `respond()` restores. */
type ChainResult =
  | { readonly status: 'completed'; readonly context: AsyncResource }
  | { readonly status: 'failed'; readonly context: AsyncResource; readonly error: unknown };

/**
 * `open`: there is no result yet. `unwanted`: the subscriber unsubscribed before there was a result, for example
 * because an outer interceptor timed out. `endWithResponseIfServerless()` also sets this state.
 *
 * A disconnect makes Nest unsubscribe from a WebSocket message, a gRPC call and server-sent events. An ordinary HTTP
 * request stays `open`.
 */
type ChainState = { readonly status: 'open' | 'unwanted' } | ChainResult;

const OPEN: ChainState = { status: 'open' };
const UNWANTED: ChainState = { status: 'unwanted' };

/** The `RequestAttempt`, as its chains see it. All `@WithLock()` decorators on the handler share it. */
export interface ChainOwner {
  readonly execution: ExecutionContext;
  readonly hangUp: HangUp;
  /** The promises that an inner interceptor or the method's Observable has emitted, as `map(async …)` does. */
  emittedPromises: WaitGroup | undefined;
  /** Runs the inner interceptors, the pipes and the method. */
  subscribeToRest(observer: Observer<unknown>): Subscription;
}

/**
 * The rest of a request, as our interceptor sees it: inner interceptors, the pipes and the method. Nest provides that
 * as an Observable, whose result would go straight to the client. This class splits it into two steps, `run()` and
 * `respond()`, so that the lock can be released in between.
 */
export class Chain implements Unsubscribable {
  /** Set if the lock must be held while the response is sent, as for a download. Resolves when the response ends. */
  streamEnd: Promise<unknown> | undefined;

  /** True once the method has started, or an inner interceptor has emitted a value in its place. */
  hasWorkBegun = false;

  #state = OPEN;
  #heldBack: { readonly value: unknown } | undefined;
  #lastValue: unknown;
  #hasLoggedFailure = false;
  #subscription: Subscription | undefined;
  #cancellation: CancellationToken | undefined;
  #endRun: (() => void) | undefined;
  readonly #scopeOutsideLock = currentScope();

  /** @param subscriber - receives the result, and passes it through the outer interceptors to the client. */
  constructor(
    private readonly method: LockedMethod,
    readonly attempt: ChainOwner,
    private readonly subscriber: Subscriber<unknown>,
  ) {
    subscriber.add(this);
  }

  get execution(): ExecutionContext {
    return this.attempt.execution;
  }

  /** True until the chain has a result, or nobody wants one. */
  get isOpen(): boolean {
    return this.#state.status === 'open';
  }

  /** True while an emitted promise keeps the lock. With `until: 'return'`, only the method does. */
  get isKeptByPromises(): boolean {
    return (this.attempt.emittedPromises?.count ?? 0) > 0 && this.method.policy.until !== 'return';
  }

  /** Returns the token for one acquisition, which the end of the chain cancels. A chain has one at a time. */
  newCancellation(): CancellationToken {
    return (this.#cancellation = new CancellationToken(this.attempt.hangUp));
  }

  /**
   * Runs the inner interceptors, the pipes and the method, and keeps the result for `respond()`. Resolves when they
   * have succeeded or failed, or when the subscriber has unsubscribed.
   */
  run(): Promise<void> {
    if (!this.isOpen) return Promise.resolve();

    const ended = new Promise<void>((resolve) => (this.#endRun = resolve));
    try {
      this.#subscription = this.attempt.subscribeToRest({
        next: (value) => this.#onValue(value),
        error: (error) => this.#onError(error),
        complete: () => this.#onComplete(),
      });
    } catch (error) {
      this.#onError(error);
    }
    return ended;
  }

  /** Called by RxJS when the subscriber has its result, or no longer wants one. */
  unsubscribe(): void {
    // Without a lock, the method would have started before its client left. So it still runs if its key is free.
    if (!this.hasWorkBegun && isUnsubscribedByDisconnect(this.execution)) this.attempt.hangUp.cancel(CLIENT_GONE);
    else this.#stop();
  }

  /**
   * If the client leaves before the method has started, the chain keeps running so that the method is still called.
   * This stops such a chain afterwards. The stop is deferred, so that Nest can first subscribe to an Observable that
   * the method has returned.
   */
  stopIfUnsubscribed(): void {
    if (this.subscriber.closed && this.isOpen) afterPromises(() => this.#stop());
  }

  #stop(): void {
    this.#end(UNWANTED);
    this.#subscription?.unsubscribe();
  }

  /**
   * Buffers an emitted value, so that `respond()` can send it after the lock is released. Some transports would
   * otherwise send it to the client at once.
   */
  #onValue(value: unknown): void {
    this.hasWorkBegun = true;
    this.stopIfUnsubscribed();

    // For an ordinary value, such as a JSON body, this stays `undefined`.
    this.streamEnd ??= responseEnd(this.execution, this.method, value);

    // An emitted promise is only the result if no other value follows it, which is not known yet. Suppress its
    // unhandled rejection for now. The failure is dealt with on the next value, or when the chain ends.
    if (isEager(value)) ignoreFailure(value);
    this.#letGoOfLastValue();
    this.#lastValue = value;
    // A synchronous Observable can go on emitting after the chain has ended.
    if (!this.isOpen) this.#letGoOfLastValue();

    // The buffer holds one value, so send the previous one now. An async method has no previous value: Nest emits its
    // one result, and completes synchronously.
    this.#sendHeldBack();
    this.#heldBack = { value };
    this.#sendIfChainGoesOn(this.#heldBack);
  }

  /**
   * Called when the Observable for the rest of the request completes. Its last value may be a pending promise, as when
   * an interceptor uses `map(async …)` and leaves the awaiting to Nest. So this waits for all emitted promises too.
   */
  #onComplete(): void {
    const result: ChainResult = { status: 'completed', context: captureContext() };
    // The last value may be a lazy thenable, such as an ORM query, which runs each time it is awaited. If we have
    // already sent it on, its receiver will run it. Otherwise start it now, while the lock is held.
    const last = this.#heldBack === undefined ? this.#lastValue : startIfLazy(this.#lastValue);
    this.#lastValue = undefined;

    const hasPromises = types.isPromise(last) || this.attempt.emittedPromises !== undefined;
    if (hasPromises) void this.#endAfter(last, result);
    else this.#end(result);
  }

  #onError(error: unknown): void {
    noteInterrupted(error);
    this.streamEnd ??= responseEndAfterError(this.execution, this.method);
    this.#end({ status: 'failed', context: captureContext(), error });
  }

  #end(state: ChainState): void {
    if (!this.isOpen) return;

    this.#state = state;
    this.#cancellation?.cancel(CLIENT_GONE);
    this.#letGoOfLastValue();
    this.#endRun?.();
  }

  /**
   * Passes the handler's result or error to the outer interceptors. They get it in the async context in which the inner
   * Observable completed or failed, as they would without `@WithLock()`.
   *
   * @param lock - if it was lost, `onLost: 'reject'` replaces a successful result with an error.
   */
  respond(lock: Lock | undefined): void {
    const state = this.#state;
    if ('context' in state) state.context.runInAsyncScope(() => this.#send(state, lock));
  }

  /** Responds with the reason why the lock was not acquired. */
  refuse(error: unknown): void {
    this.subscriber.error(error);
  }

  #send(result: ChainResult, lock: Lock | undefined): void {
    const loss = result.status === 'completed' ? lossToThrow(this.method, lock) : undefined;
    if (loss !== undefined) {
      void toTransportError(this.execution, loss).then((error) => this.subscriber.error(error));
      return;
    }

    this.#sendHeldBack();
    if (result.status === 'completed') this.subscriber.complete();
    else this.subscriber.error(result.error);
  }

  #sendHeldBack(): void {
    const heldBack = this.#heldBack;
    this.#heldBack = undefined;
    if (heldBack !== undefined) this.subscriber.next(heldBack.value);
  }

  // Special cases

  /**
   * Ends the chain once its emitted promises have settled. Outer interceptors still receive a promise itself and not
   * its value, as they would without `@WithLock()`.
   */
  async #endAfter(last: unknown, result: ChainResult): Promise<void> {
    // `#sendIfChainGoesOn()` has queued a microtask that would send the last value before the lock is released.
    // Replacing `#heldBack` with a new object cancels that, because the microtask compares it by identity.
    this.#heldBack &&= { value: last };

    if (types.isPromise(last)) await this.#track(last, (error) => this.#logUnlessAwaited(error));
    // Also wait for the promises that were emitted earlier, unless the response is a stream. Such a promise may be
    // writing to that stream, and only settle once the client reads it. In that case only the release waits for it.
    if (this.streamEnd === undefined && this.isKeptByPromises) await this.attempt.emittedPromises?.wait();
    this.#end(result);
  }

  /** Called when the last value turns out not to be the result. If it is a promise, Nest may never await it. */
  #letGoOfLastValue(): void {
    const value = this.#lastValue;
    this.#lastValue = undefined;
    if (isEager(value)) void this.#track(value, (error) => this.#logFirstFailure(error));
  }

  /** Keeps the lock until an emitted promise has settled. Never rejects. */
  async #track(promise: Promise<unknown>, onError: (error: unknown) => void): Promise<void> {
    this.attempt.emittedPromises ??= new WaitGroup();
    this.attempt.emittedPromises.add();

    try {
      const value = await promise;
      // If `value` is a stream, hold the lock until the stream ends. This only applies while the request is still open:
      // after a timeout, nobody will read the stream.
      if (this.isOpen) this.streamEnd ??= responseEnd(this.execution, this.method, value);
    } catch (error) {
      noteInterrupted(error);
      this.streamEnd ??= responseEndAfterError(this.execution, this.method);
      onError(error);
    }
    this.attempt.emittedPromises.done();
  }

  /**
   * Logs the error of a promise that an inner interceptor or the method emitted, if Nest may never await that promise.
   * Node would normally report an unhandled rejection, but our own `await` in `#track()` prevents that. For a message,
   * the error is always logged: whether Nest awaits the promise depends on the Nest version and on the outer
   * interceptors.
   */
  #logUnlessAwaited(error: unknown): void {
    const log = (): void => lockLog.callbackFailed(this.method.target, error);
    const isMessage = ['rpc', 'ws'].includes(this.execution.getType());
    const response = responseOf(this.execution);

    if (isMessage || this.#state.status === 'unwanted') {
      log();
      return;
    }

    // An inner interceptor emitted a promise that rejected, so the client should get an error status. A success status
    // suggests that an outer interceptor replaced that value without awaiting it. Nobody else reports the error then.
    if (response === undefined) return;
    void closeOf(response).then(() => {
      if (response.statusCode < 300) log();
    });
  }

  /** Each promise of a long stream may fail, which would flood the log. */
  #logFirstFailure(error: unknown): void {
    if (!this.#hasLoggedFailure) lockLog.callbackFailed(this.method.target, error);
    this.#hasLoggedFailure = true;
  }

  /**
   * Waits one microtask, and sends the buffered value if the Observable has not ended by then. Without this, each
   * server-sent event would stay in the buffer until the next event is emitted.
   */
  #sendIfChainGoesOn(heldBack: object): void {
    inMicrotask(() => {
      if (this.isOpen && this.#heldBack === heldBack) this.#sendHeldBack();
    });
  }

  /**
   * Like `respond()`, but hides the lock from the outer interceptors' async context.
   *
   * After a timeout, the method is still running under the lock, and an outer interceptor may retry the request. That
   * retry must wait for the lock. If it saw the lock in its context, it would be treated as a reentrant call.
   */
  respondOutsideLock(lock: Lock | undefined): void {
    const state = this.#state;
    if (!('context' in state)) return;

    state.context.runInAsyncScope(() => runInScope(this.#scopeOutsideLock, () => this.#send(state, lock)));
  }

  /**
   * Responds with `fallback` in place of the skipped method's result. `fallback` may be an Observable. Resolves when it
   * has ended.
   */
  respondWithFallback(fallback: unknown): Promise<void> {
    return new Promise((resolve) => {
      this.subscriber.add(asObservable(fallback).subscribe(this.subscriber));
      this.subscriber.add(() => resolve());
    });
  }

  /**
   * In a serverless app, stops waiting for the inner interceptors once the response has ended. oRPC 1.15's interceptor
   * waits for the response's `close` event, which a serverless app never emits. The lock would never be released.
   */
  endWithResponseIfServerless(): void {
    void serverlessResponseEnd(this.execution)?.then(() => this.#end(UNWANTED));
  }
}

function captureContext(): AsyncResource {
  return new AsyncResource('nestjs-redis-lock:chain');
}
