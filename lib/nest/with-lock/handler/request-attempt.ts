import type { CallHandler, ExecutionContext } from '@nestjs/common';
import { Observable, type Observer, type Subscriber, type Subscription } from 'rxjs';
import { runWithMarker } from '../../../locks/engine/scope/async-scope.js';
import type { WaitGroup } from '../../../util/wait-group.js';
import type { AppLifecycle } from '../../framework/patches/app-lifecycle.js';
import { Chain, type ChainOwner } from './chain.js';
import { expectationOf } from './expected-call.js';
import type { HandlerCall } from './handler-call.js';
import { HangUp } from './hang-up.js';
import { keepForOtherInterceptors } from './other-interceptors.js';

/**
 * One pass of a request through `WithLockInterceptor`. If an outer interceptor retries, that is a new attempt.
 *
 * It takes the request through the handler's `@WithLock()` decorators, the topmost first. Each deals with its own lock,
 * and then subscribes to what follows it: the next decorator, or else the inner interceptors, the pipes and the method.
 */
export class RequestAttempt implements ChainOwner {
  readonly hangUp: HangUp;
  emittedPromises: WaitGroup | undefined;
  /** The position of the call that began last. */
  #position = 0;

  /** @param calls - one for each `@WithLock()` on the handler. */
  constructor(
    private readonly app: AppLifecycle,
    readonly execution: ExecutionContext,
    private readonly next: CallHandler,
    private readonly calls: readonly HandlerCall[],
  ) {
    this.hangUp = new HangUp(execution);
  }

  /** Begins the call at `position`. `subscriber` gets its result. */
  subscribe(subscriber: Subscriber<unknown>, position = 0): void {
    const call = this.calls[position] as HandlerCall;
    this.#position = position;
    this.app.trackCall(call.handle(new Chain(call.method, this, subscriber)), this.execution);
  }

  fromCall(position: number): Observable<unknown> {
    return new Observable((subscriber) => this.subscribe(subscriber, position));
  }

  /** Runs what follows the latest call, with that call in the async context. */
  subscribeToRest(observer: Observer<unknown>): Subscription {
    return runWithMarker(this.calls[this.#position] as HandlerCall, () => this.#rest().subscribe(observer));
  }

  #rest(): Observable<unknown> {
    const { calls, execution, next } = this;
    if (this.#position + 1 < calls.length) return this.fromCall(this.#position + 1);

    keepForOtherInterceptors(execution, calls);
    // Nest calls the method in the async context of `next.handle()`. A marker in that context tells the method's proxy
    // that the call comes from Nest. Only `next.handle()` gets the marker, not the subscription. Otherwise the outer
    // interceptors would inherit the marker, and their own calls of the method would be mistaken for Nest's.
    return runWithMarker(expectationOf(calls), () => next.handle());
  }
}
