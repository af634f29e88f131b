// Special case: another interceptor or decorator queues or retries a request, and resumes it in the async context of a
// different request or attempt. These functions restore the request's own context.
import { runAgain, runWithMarker, type Scope, type ScopeMarker } from '../../engine/scope/async-scope.js';
import { RequestMarker } from '../../engine/scope/client-request.js';
import type { Lock } from '../../interfaces/lock.interface.js';
import { ExpectedCall } from './expected-call.js';
import { HandlerCall } from './handler-call.js';

/** Runs `body` in the async context that `call` set up for its request, so that it sees that request's lock. */
export function restoreAfterInterceptors<T>(call: HandlerCall, body: () => T): T {
  return runAgain(call, isOfRequest, body);
}

/** Runs `body` in the async context that the request had before it entered the other decorators. */
export function restoreAfterDecorators<T>(expected: ExpectedCall, body: () => T): T {
  // One of those decorators may have acquired a lock of its own. Make the `@WithLock()` lock the innermost again, so
  // that `locks.current()` returns it, as it does in a direct call.
  return runAgain(expected, isOfRequest, () => runWithMarker(new LockOfCall(expected.call), body));
}

/** Makes a call's lock the innermost one in the async context. It uses a getter, as the lock may be acquired later. */
class LockOfCall implements ScopeMarker {
  readonly isOver = true;
  scope: Scope | undefined;

  constructor(private readonly call: HandlerCall) {}

  get lock(): Lock | undefined {
    return this.call.lock;
  }
}

/**
 * True for the async context markers that belong to one request. `runAgain()` drops those that are newer than the
 * marker it restores, because they come from another request or an earlier attempt.
 */
function isOfRequest(marker: ScopeMarker): boolean {
  return [HandlerCall, ExpectedCall, LockOfCall, RequestMarker].some((type) => marker instanceof type);
}
