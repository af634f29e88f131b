// How the proxy finds the `HandlerCall`. The header of ../with-lock.decorator.ts says why that takes three ways.
import type { CallHandler, ExecutionContext } from '@nestjs/common';
import type { Observable } from 'rxjs';
import { findMarker, runAgain, runWithMarker, type ScopeMarker, type Scope } from '../../engine/scope/async-scope.js';
import type { Lock } from '../../interfaces/lock.interface.js';
import type { LockedMethod, MethodBody } from '../locked-method.js';

/** The calls of one request: one for each `@WithLock()` on the handler, from the outermost to the innermost. */
type Calls = readonly InterceptedCall[];

/** Performance: this is a property, because a WeakMap with an entry per request lengthens every garbage collection. */
const CALLS = Symbol('nestjs-redis-lock:calls');

/** Nest's context of a request. All interceptors of the request share it. */
export type Execution = ExecutionContext & { [CALLS]?: Calls };

function callsOf(execution: Execution): Calls {
  return execution[CALLS] ?? [];
}

/** A carrier is an empty object, because a decorator may serialise the arguments. */
const callsByCarrier = new WeakMap<object, Calls>();

function carrierFor(calls: Calls): object {
  const carrier = {};
  callsByCarrier.set(carrier, calls);
  return carrier;
}

/** Removes the carrier from `args`, and returns its calls. Returns `undefined` if there is no carrier. */
function takeCarrier(args: unknown[]): Calls | undefined {
  const calls = callsByCarrier.get(args.at(-1) as object);
  if (calls !== undefined) args.pop();
  return calls;
}

/** The part of a `HandlerCall` by which the proxy finds it. A request passes the sections below in order. */
export abstract class InterceptedCall implements ScopeMarker {
  scope: Scope | undefined;
  lock: Lock | undefined;
  /** Whether the next call of the method in this async context belongs to this object. */
  #isExpected = true;
  /** The calls of the `@WithLock()` decorators above, followed by this one. */
  #callsUpToThis: Calls = [];

  constructor(readonly method: LockedMethod) {}

  /** Whether the outcome of the request is still open. The method may only begin while it is. */
  protected abstract get isPending(): boolean;

  abstract runMethod(args: unknown[], body: MethodBody): unknown;

  /** A method that comes too late must still find this object, which rejects it. Otherwise it would be a plain call. */
  get isOver(): boolean {
    return !this.isPending && !this.#isExpected;
  }

  // In the interceptor

  /** Whether the request has a call for `method` already. */
  static existsFor(method: LockedMethod, execution: Execution): boolean {
    return callsOf(execution).some((call) => call.method === method && call.isPending);
  }

  /** Stores this object in the execution, and in the async context in which `runChain` runs. */
  protected expectMethod(execution: Execution, runChain: () => void): void {
    // If an outer interceptor retries, the execution still has the calls of the earlier try.
    const outer = callsOf(execution).filter(({ isPending }) => isPending);
    this.#callsUpToThis = [...outer, this];
    execution[CALLS] = this.#callsUpToThis;
    runWithMarker(this, runChain);
  }

  // After the app's interceptors

  /** Expects the method once more, and continues the chain in the async context of the execution's calls. */
  static expectMethodAgain(execution: Execution, next: CallHandler): Observable<unknown> {
    const calls = callsOf(execution);
    const innermost = calls.at(-1);
    if (innermost === undefined) return next.handle();

    for (const call of calls) call.#isExpected = true;
    const isInContext = findMarker((marker): marker is InterceptedCall => marker === innermost) !== undefined;
    return isInContext ? next.handle() : runAgain(innermost, () => next.handle());
  }

  // Before the app's decorators

  /** For decorators above the topmost `@WithLock()`. Adds a carrier if a call of one of `methods` is expected. */
  static withCarrier(args: unknown[], methods: readonly LockedMethod[]): unknown[] {
    const call = InterceptedCall.#expectedInContext(methods);
    return call === undefined ? args : [...args, carrierFor(call.#callsUpToThis)];
  }

  /** For decorators between two `@WithLock()`. Adds a carrier to `args` unless this is the lowest one. */
  protected passCarrierDown(args: unknown[], execution: Execution): void {
    const calls = callsOf(execution);
    if (calls.at(-1) !== this) args.push(carrierFor(calls));
  }

  // In the proxy

  /** Returns the object that expects this call of `method`, or `undefined` for a plain call. Removes any carrier. */
  static tryClaim(method: LockedMethod, args: unknown[]): Pick<InterceptedCall, 'runMethod'> | undefined {
    const carried = takeCarrier(args);
    const call =
      carried === undefined
        ? InterceptedCall.#expectedInContext([method])
        : carried.find((each) => each.method === method);
    if (call === undefined) return undefined;

    call.#isExpected = false;
    if (carried === undefined) return call;

    // The async context may be that of another request. The context of the innermost call includes the outer ones.
    const innermost = carried.at(-1) ?? call;
    return { runMethod: (...given) => runAgain(innermost, () => call.runMethod(...given)) };
  }

  static #expectedInContext(methods: readonly LockedMethod[]): InterceptedCall | undefined {
    return findMarker(
      (marker): marker is InterceptedCall =>
        marker instanceof InterceptedCall && methods.includes(marker.method) && marker.#isExpected,
    );
  }
}
