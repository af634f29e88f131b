/**
 * `@WithLock()` on a handler has two halves: the interceptor, which manages the lock, and the replaced method, which
 * Nest calls later. Nest passes nothing from one to the other, and other code may run in between:
 *
 *     WithLockInterceptor → other interceptors → pipes → other decorators → the replaced method
 *
 * So the interceptor creates an `InterceptedCall`, which expects one call of the method, and the method has to find
 * that object. Any other call of the method is a plain call and acquires a lock of its own, even if the handler itself
 * makes it.
 *
 * The method normally finds the object in its async context. But code in between may call the handler from a queue,
 * where the async context is that of another request. The object then travels with what that code does pass on:
 *
 * | Code in between | It passes on          | The object is stored by | The async context is restored by |
 * |-----------------|-----------------------|-------------------------|----------------------------------|
 * | an interceptor  | Nest's execution      | `joinExecution()`       | `expectAgain()`                  |
 * | a decorator     | the list of arguments | a carrier argument      | `claim()`                        |
 */
import type { ExecutionContext } from '@nestjs/common';
import { findMarker, runAgain, type ScopeMarker, type Scope } from '../../engine/scope/async-scope.js';
import type { Lock } from '../../interfaces/lock.interface.js';
import type { LockedMethod, MethodBody } from '../locked-method.js';

/** The calls of one request: one for each `@WithLock()` on the handler, the topmost first. */
type Calls = readonly InterceptedCall[];

/**
 * The property under which an execution keeps its calls.
 *
 * Performance: a WeakMap with an entry for each request would lengthen every garbage collection.
 */
const CALLS = Symbol('nestjs-redis-lock:calls');

/** Nest's context of a call. All interceptors of the call share it. */
export type Execution = ExecutionContext & { [CALLS]?: Calls };

/** A carrier is an extra last argument. It is an empty object, because a decorator may serialise the arguments. */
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

/** The part of a `HandlerCall` by which its method finds it. */
export abstract class InterceptedCall implements ScopeMarker {
  scope: Scope | undefined;
  lock: Lock | undefined;
  /** Whether the next call of the method belongs to this object. A retry by an interceptor sets it again. */
  #isExpected = true;
  /** The calls of the `@WithLock()` decorators above, followed by this one. */
  #calls: Calls = [];

  constructor(readonly method: LockedMethod) {}

  /** Whether the outcome of the request is decided. The method must not begin after that. */
  protected abstract get hasResponded(): boolean;

  /** Runs the method, and passes the lock to `body`. */
  abstract run(args: unknown[], body: MethodBody): unknown;

  get isOver(): boolean {
    return this.hasResponded && !this.#isExpected;
  }

  // 1. In the interceptor

  /** Whether another `WithLockInterceptor` already handles the lock of `method` in this execution. */
  static covers(execution: Execution, method: LockedMethod): boolean {
    return (execution[CALLS] ?? []).some((call) => call.method === method && !call.hasResponded);
  }

  /** Makes this the innermost call of the execution. */
  protected joinExecution(execution: Execution): void {
    const outer = (execution[CALLS] ?? []).filter(({ hasResponded }) => !hasResponded);
    this.#calls = [...outer, this];
    execution[CALLS] = this.#calls;
  }

  // 2. After other interceptors

  /** Expects the execution's calls once more, and runs `body`, which calls the handler, in their async context. */
  static expectAgain<T>(execution: Execution, body: () => T): T {
    const calls = execution[CALLS] ?? [];
    const innermost = calls.at(-1);
    if (innermost === undefined) return body();

    for (const call of calls) call.#isExpected = true;
    const isInContext = findMarker((marker): marker is InterceptedCall => marker === innermost) !== undefined;
    return isInContext ? body() : runAgain(innermost, body);
  }

  // 3. Before other decorators

  /** For decorators above the topmost `@WithLock()`. Adds a carrier if a call of one of `methods` is expected. */
  static withCarrier(args: unknown[], methods: readonly LockedMethod[]): unknown[] {
    const call = InterceptedCall.#expectedInContext(methods);
    return call === undefined ? args : [...args, carrierFor(call.#calls)];
  }

  /** For decorators between two `@WithLock()`. Adds a carrier to `args` unless this is the lowest one. */
  protected passCarrierDown(args: unknown[], execution: Execution): void {
    const calls = execution[CALLS] ?? [this];
    if (calls.at(-1) !== this) args.push(carrierFor(calls));
  }

  // 4. In the replaced method

  /** Finds the object that expects this call of `method`; `undefined` for a plain call. Removes any carrier. */
  static claim(method: LockedMethod, args: unknown[]): Pick<InterceptedCall, 'run'> | undefined {
    const carried = takeCarrier(args);
    if (carried === undefined) return InterceptedCall.#expectedInContext([method]);

    const call = carried.find((each) => each.method === method);
    if (call === undefined) return undefined;

    // The async context of the innermost call includes those of the others.
    const innermost = carried.at(-1) ?? call;
    return { run: (...given) => runAgain(innermost, () => call.run(...given)) };
  }

  /** The expected call has arrived. Further calls of the method are plain calls. */
  protected markArrived(): void {
    this.#isExpected = false;
  }

  static #expectedInContext(methods: readonly LockedMethod[]): InterceptedCall | undefined {
    return findMarker(
      (marker): marker is InterceptedCall =>
        marker instanceof InterceptedCall && methods.includes(marker.method) && marker.#isExpected,
    );
  }
}
