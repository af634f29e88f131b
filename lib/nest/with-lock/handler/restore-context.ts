// Special case: another interceptor or decorator queues or retries a request, and resumes it in the async context of a
// different request or attempt. These functions restore the request's own context.
import type { Lock } from '../../../api/interfaces/lock.interface.js';
import { runAgain, runWithMarker, type Scope, type ScopeMarker } from '../../../locks/engine/scope/async-scope.js';
import { RequestMarker } from '../../../locks/engine/scope/client-request.js';
import { ExpectedCall } from './expected-call.js';
import { HandlerCall } from './handler-call.js';

/** Runs `body` in the async context of the request that `call` handles, so that `body` sees the right lock. */
export function restoreAfterInterceptors<T>(call: HandlerCall, body: () => T): T {
  return runAgain(call, isOfRequest, body);
}

/** Runs `body` in the async context that the request had before it entered the other decorators. */
export function restoreAfterDecorators<T>(expected: ExpectedCall, body: () => T): T {
  // Another decorator on the method may have acquired a lock of its own, which `locks.current()` would now return. Add
  // the `@WithLock()` lock to the context again, so that it takes precedence, as it does in a plain `this.pay()` call.
  return runAgain(expected, isOfRequest, () => runWithMarker(new LockOfCall(expected.call), body));
}

/**
 * An async context entry that makes `locks.current()` return the lock of `call`. `lock` is a getter, because the lock
 * may be acquired after this entry is created.
 */
class LockOfCall implements ScopeMarker {
  readonly isOver = true;
  scope: Scope | undefined;

  constructor(private readonly call: HandlerCall) {}

  get lock(): Lock | undefined {
    return this.call.lock;
  }
}

/**
 * True for the kinds of async context entry that belong to a single request. When a request's context is restored,
 * newer entries of these kinds are dropped: another request or an earlier attempt has left them there.
 */
function isOfRequest(marker: ScopeMarker): boolean {
  return [HandlerCall, ExpectedCall, LockOfCall, RequestMarker].some((type) => marker instanceof type);
}
