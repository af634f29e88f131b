import type { ExecutionContext } from '@nestjs/common';
import { findMarker, runAgain, type ScopeMarker, type Scope } from '../../engine/scope/async-scope.js';
import type { Lock } from '../../interfaces/lock.interface.js';
import type { LockedMethod, MethodBody } from '../locked-method.js';

/**
 * The property of an execution with the calls of its handler, one for each `@WithLock()`, the topmost first. A WeakMap
 * would make every garbage collection longer.
 */
const CALLS = Symbol('nestjs-redis-lock:calls');

/** Nest's context of a call. All interceptors of the call share it. */
export type Execution = ExecutionContext & { [CALLS]?: readonly InterceptedCall[] };

/**
 * The calls of each extra argument. Such an argument carries them through decorators between `@WithLock()` and its caller,
 * which may call the method in any async context. They may also serialise it, so the calls are not in it.
 */
const carried = new WeakMap<object, readonly InterceptedCall[]>();

function argumentWith(calls: readonly InterceptedCall[]): object {
  const argument = {};
  carried.set(argument, calls);
  return argument;
}

/**
 * A call of a handler that an interceptor expects. The method finds it by its async context, or by an extra argument. All
 * other calls of the method take locks of their own, also those that the handler itself makes.
 */
export abstract class InterceptedCall implements ScopeMarker {
  scope: Scope | undefined;
  lock: Lock | undefined;
  /** Whether the next call of the method is this one. It is again when another interceptor repeats the handler. */
  protected isExpected = true;
  /** Whether the client has its answer. The method must not begin any more. */
  protected hasResponded = false;
  /** This call, after those of the `@WithLock()` above. */
  #calls: readonly InterceptedCall[] = [];

  constructor(readonly method: LockedMethod) {}

  /** Finds the expected call that this call of `method` is, and removes what carried it from the arguments. */
  static match(method: LockedMethod, args: unknown[]): Pick<InterceptedCall, 'run'> | undefined {
    const calls = carried.get(args.at(-1) as object);
    if (calls === undefined) return InterceptedCall.#find([method]);
    args.pop();
    const call = calls.find((each) => each.method === method);
    // The decorator in between may run in the async context of another request.
    return call && { run: (...given) => runAgain(calls.at(-1) ?? call, () => call.run(...given)) };
  }

  /** Adds the expected call of one of `methods` to the arguments of a handler. */
  static attachTo(args: unknown[], methods: readonly LockedMethod[]): unknown[] {
    const call = InterceptedCall.#find(methods);
    return call === undefined ? args : [...args, argumentWith(call.#calls)];
  }

  static #find(methods: readonly LockedMethod[]): InterceptedCall | undefined {
    return findMarker(
      (mark): mark is InterceptedCall =>
        mark instanceof InterceptedCall && methods.includes(mark.method) && mark.isExpected,
    );
  }

  /** Whether another `WithLockInterceptor` already handles the lock of `method` in this execution. */
  static covers(execution: Execution, method: LockedMethod): boolean {
    return (execution[CALLS] ?? []).some((call) => call.method === method && !call.hasResponded);
  }

  /** Runs `body`, which calls the handler, in the async context of the execution's calls, and expects them again. */
  static expectAgain<T>(execution: Execution, body: () => T): T {
    const calls = execution[CALLS] ?? [];
    const innermost = calls.at(-1);
    if (innermost === undefined) return body();
    for (const call of calls) call.isExpected = true;
    const isHere = findMarker((mark): mark is InterceptedCall => mark === innermost) !== undefined;
    return isHere ? body() : runAgain(innermost, body);
  }

  get isOver(): boolean {
    return this.hasResponded && !this.isExpected;
  }

  /** Runs the method. `body` gets the lock. */
  abstract run(args: unknown[], body: MethodBody): unknown;

  /** Makes this the innermost call of the execution. */
  protected join(execution: Execution): void {
    const outer = (execution[CALLS] ?? []).filter(({ hasResponded }) => !hasResponded);
    this.#calls = execution[CALLS] = [...outer, this];
  }

  /** Passes the call of the next `@WithLock()` below on, because there may be a decorator in between. */
  protected forward(args: unknown[], execution: Execution | undefined): void {
    const calls = execution?.[CALLS] ?? [this];
    if (calls.at(-1) !== this) args.push(argumentWith(calls));
  }
}
