// Beside the usual path: a queue or a retry continues a request in the async context of another request or attempt.
import { runAgain, runWithMarker, type Scope, type ScopeMarker } from '../../engine/scope/async-scope.js';
import { RequestMarker } from '../../engine/scope/client-request.js';
import type { Lock } from '../../interfaces/lock.interface.js';
import { ExpectedCall } from './expected-call.js';
import { HandlerCall } from './handler-call.js';

/** Runs `body` in the async context of the call's chain. */
export function restoreAfterInterceptors<T>(call: HandlerCall, body: () => T): T {
  return runAgain(call, isOfRequest, body);
}

/** Runs `body` in the async context in which the method was expected. */
export function restoreAfterDecorators<T>(expected: ExpectedCall, body: () => T): T {
  // A decorator may have taken a lock too. `locks.current()` has to return that of `@WithLock()`, as in a direct call.
  return runAgain(expected, isOfRequest, () => runWithMarker(new LockOfCall(expected.call), body));
}

/** Repeats the lock of a call in the async context. The call may acquire that lock later. */
class LockOfCall implements ScopeMarker {
  readonly isOver = true;
  scope: Scope | undefined;

  constructor(private readonly call: HandlerCall) {}

  get lock(): Lock | undefined {
    return this.call.lock;
  }
}

/** If such a marker is newer than the one that is restored, it belongs to another request or to an earlier attempt. */
function isOfRequest(marker: ScopeMarker): boolean {
  return [HandlerCall, ExpectedCall, LockOfCall, RequestMarker].some((type) => marker instanceof type);
}
