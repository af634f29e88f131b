/*
 * Special case: other interceptors run between `WithLockInterceptor` and the handler.
 *
 * They may retry the handler, or call it from a queue in another request's async context. The handler would then not
 * find its own request's lock. But they always pass on Nest's `ExecutionContext`, so we store the request's lock state
 * (its `HandlerCall`s) on that object. An extra, innermost interceptor reads it and restores the async context.
 * ../startup/complete-methods.ts adds that interceptor.
 */
import type { CallHandler, ExecutionContext, NestInterceptor } from '@nestjs/common';
import { Observable } from 'rxjs';
import { runWithMarker } from '../../../locks/engine/scope/async-scope.js';
import { expectationOf } from './expected-call.js';
import type { HandlerCall } from './handler-call.js';
import { restoreAfterInterceptors } from './restore-context.js';

/**
 * The `ExecutionContext` property that stores the request's `HandlerCall`s.
 *
 * Performance: a WeakMap with an entry per request would lengthen every garbage collection.
 */
const CALLS = Symbol('nestjs-redis-lock:calls');

type Execution = ExecutionContext & { [CALLS]?: readonly HandlerCall[] };

/**
 * Stores `calls` on Nest's `ExecutionContext`, where `expectAgain()` reads them after the inner interceptors. If an
 * outer interceptor retries the request, the retry overwrites them.
 */
export function keepForOtherInterceptors(execution: Execution, calls: readonly HandlerCall[]): void {
  execution[CALLS] = calls;
}

export function hasRunningCalls(execution: Execution): boolean {
  return execution[CALLS]?.some(({ isOver }) => !isOver) === true;
}

export const expectAgainInterceptor: NestInterceptor = { intercept: expectAgain };

/**
 * Runs the handler in its own request's async context, even if an interceptor has queued or retried it.
 *
 * Each subscription creates a new `ExpectedCall`, which links one method call to the request. That object is single-use
 * and retries may overlap, so they cannot share one.
 */
export function expectAgain(execution: Execution, next: CallHandler): Observable<unknown> {
  return new Observable((subscriber) => {
    const calls = execution[CALLS];
    if (calls === undefined) return next.handle().subscribe(subscriber);

    // Treat the method as running until this subscription ends, even after the request times out. If an interceptor has
    // converted the handler's Observable to a promise, a timeout does not unsubscribe, and the handler keeps running.
    for (const { runs } of calls) runs.track(subscriber);

    // Call `subscribe()` in the request's async context too, not just `handle()`. If the handler returns an Observable,
    // Nest runs it in the context of this `subscribe()` call.
    const subscribe = () => runWithMarker(expectationOf(calls), () => next.handle().subscribe(subscriber));
    // With several `@WithLock()` decorators, restore the bottom one's async context, which is nested in all the others.
    return restoreAfterInterceptors(calls.at(-1) as HandlerCall, subscribe);
  });
}
