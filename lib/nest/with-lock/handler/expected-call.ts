// Nest gives an interceptor no way to pass data to the handler. So our interceptor puts the request's `HandlerCall`
// into the async context, where the method's proxy finds it.
import { findMarker, type Scope, type ScopeMarker } from '../../../locks/engine/scope/async-scope.js';
import type { LockedMethod } from '../method/locked-method.js';
import type { HandlerCall } from './handler-call.js';

/**
 * A marker in the async context that says: "the next call of this method is Nest calling the handler for this request".
 *
 * The marker works only once, so that a recursive call is not mistaken for Nest's. The `HandlerCall` cannot serve as
 * this marker, because it stays in the context for the whole request.
 */
export class ExpectedCall implements ScopeMarker {
  /** This marker adds no lock to the async context, because the `HandlerCall` already does. */
  readonly lock = undefined;
  /** Set by `runWithMarker()`. */
  scope: Scope | undefined;
  #isClaimed = false;

  /**
   * @param call - handles the request for one `@WithLock()`.
   * @param lowerCalls - handle it for any further `@WithLock()` decorators below that one. Usually empty.
   */
  constructor(
    readonly call: HandlerCall,
    readonly lowerCalls: readonly HandlerCall[],
  ) {}

  /** Marks this object as used by Nest's call of the method, so that a recursive call will not match it. */
  claim(): void {
    this.#isClaimed = true;
  }

  get isOver(): boolean {
    return this.#isClaimed;
  }
}

/**
 * Creates the async context entry by which the method's proxy finds `calls`.
 *
 * @param calls - one for each `@WithLock()` on the method, the topmost first.
 */
export function expectationOf(calls: readonly HandlerCall[]): ExpectedCall {
  return new ExpectedCall(calls[0] as HandlerCall, calls.slice(1));
}

export function expectedInContext(method: LockedMethod): ExpectedCall | undefined {
  return findMarker(
    (marker): marker is ExpectedCall =>
      marker instanceof ExpectedCall && marker.call.method === method && !marker.isOver,
  );
}
