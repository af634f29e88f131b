import type { ExecutionContext } from '@nestjs/common';
import { findMarker, runAgain, type ScopeMarker, type Scope } from '../../engine/scope/async-scope.js';
import type { Lock } from '../../interfaces/lock.interface.js';
import type { LockedMethod, MethodBody } from '../locked-method.js';

/**
 * The property under which an execution keeps its intercepted calls: one for each `@WithLock()`, the topmost first.
 *
 * Performance: a WeakMap with an entry for each request would lengthen every garbage collection.
 */
const CALLS = Symbol('nestjs-redis-lock:calls');

/** Nest's context of a call. All interceptors of the call share it. */
export type Execution = ExecutionContext & { [CALLS]?: readonly InterceptedCall[] };

/**
 * A decorator between `@WithLock()` and its caller may call the method in any async context. An extra argument, the
 * carrier, then takes the calls through that decorator. The carrier is empty, because the decorator may serialise it.
 */
const callsByCarrier = new WeakMap<object, readonly InterceptedCall[]>();

function carrierFor(calls: readonly InterceptedCall[]): object {
  const carrier = {};
  callsByCarrier.set(carrier, calls);
  return carrier;
}

/**
 * Connects the two halves of `@WithLock()` on a handler: the interceptor, which manages the lock, and the replaced
 * method, which Nest calls later.
 *
 * The interceptor creates this object, and expects one call of the method. The method finds the object through its
 * async context, or through a carrier argument. Any other call of the method is a plain call and acquires a lock of its
 * own, even if the handler itself makes it.
 */
export abstract class InterceptedCall implements ScopeMarker {
  scope: Scope | undefined;
  lock: Lock | undefined;
  /** Whether the next call of the method belongs to this object. A retry by an interceptor sets it again. */
  #isExpected = true;
  /** The calls of the `@WithLock()` decorators above, followed by this one. */
  #calls: readonly InterceptedCall[] = [];

  constructor(readonly method: LockedMethod) {}

  /** Finds the intercepted call that expects this call of `method`. Removes the carrier from `args`, if any. */
  static match(method: LockedMethod, args: unknown[]): Pick<InterceptedCall, 'run'> | undefined {
    const calls = callsByCarrier.get(args.at(-1) as object);
    if (calls === undefined) return InterceptedCall.#find([method]);

    args.pop();
    const call = calls.find((each) => each.method === method);
    // The decorator in between may run in the async context of another request.
    return call && { run: (...given) => runAgain(calls.at(-1) ?? call, () => call.run(...given)) };
  }

  /** Returns the arguments of a handler with a carrier added, if a call of one of `methods` is expected. */
  static attachTo(args: unknown[], methods: readonly LockedMethod[]): unknown[] {
    const call = InterceptedCall.#find(methods);
    return call === undefined ? args : [...args, carrierFor(call.#calls)];
  }

  static #find(methods: readonly LockedMethod[]): InterceptedCall | undefined {
    return findMarker(
      (marker): marker is InterceptedCall =>
        marker instanceof InterceptedCall && methods.includes(marker.method) && marker.#isExpected,
    );
  }

  /** Whether another `WithLockInterceptor` already handles the lock of `method` in this execution. */
  static covers(execution: Execution, method: LockedMethod): boolean {
    return (execution[CALLS] ?? []).some((call) => call.method === method && !call.hasResponded);
  }

  /** Expects the execution's calls once more, and runs `body`, which calls the handler, in their async context. */
  static expectAgain<T>(execution: Execution, body: () => T): T {
    const calls = execution[CALLS] ?? [];
    const innermost = calls.at(-1);
    if (innermost === undefined) return body();

    for (const call of calls) call.#isExpected = true;
    const isInContext = findMarker((marker): marker is InterceptedCall => marker === innermost) !== undefined;
    return isInContext ? body() : runAgain(innermost, body);
  }

  get isOver(): boolean {
    return this.hasResponded && !this.#isExpected;
  }

  /** Whether the outcome of the request is decided. The method must not begin after that. */
  protected abstract get hasResponded(): boolean;

  /** Runs the method, and passes the lock to `body`. */
  abstract run(args: unknown[], body: MethodBody): unknown;

  /** The expected call has arrived. Further calls of the method are plain calls. */
  protected markArrived(): void {
    this.#isExpected = false;
  }

  /** Makes this the innermost call of the execution. */
  protected join(execution: Execution): void {
    const outer = (execution[CALLS] ?? []).filter(({ hasResponded }) => !hasResponded);
    this.#calls = [...outer, this];
    execution[CALLS] = this.#calls;
  }

  /** Adds a carrier to `args` if another `@WithLock()` is below, because there may be a decorator in between. */
  protected forward(args: unknown[], execution: Execution | undefined): void {
    const calls = execution?.[CALLS] ?? [this];
    if (calls.at(-1) !== this) args.push(carrierFor(calls));
  }
}
