/*
 * Special case: other decorators wrap the method, above `@WithLock()` or between two `@WithLock()` decorators.
 *
 * They may retry the method, or call it from a queue in another request's async context. So `@WithLock()` cannot rely
 * on that context to find its request. But decorators do pass on the arguments, so a hidden extra argument, the
 * *carrier*, identifies the request:
 *
 * 1. The `@WithLock()` above those decorators adds the carrier. If there is none, ../startup/complete-methods.ts does.
 * 2. The `@WithLock()` below them reads the carrier and removes it.
 */
import { runWithMarker } from '../../../locks/engine/scope/async-scope.js';
import type { RunOriginal } from '../method/locked-method.js';
import { Carrier } from './carrier.js';
import { ExpectedCall } from './expected-call.js';
import { restoreAfterDecorators } from './restore-context.js';

type RunDecorators = (args: readonly unknown[]) => unknown;

/**
 * Links a method call to its request through a hidden extra argument. Another decorator may drop or clone that
 * argument, so this object is also stored in the async context as a backup.
 */
class CarriedCall extends ExpectedCall {
  readonly carrier = new Carrier();
}

const callsByCarrier = new WeakMap<object, CarriedCall>();

// Above the other decorators

/** Calls the decorators above the topmost `@WithLock()`, with a hidden argument added that identifies the request. */
export function carryToProxy(expected: ExpectedCall, args: readonly unknown[], run: RunDecorators): unknown {
  return inContextOf(expected, () => carry(new CarriedCall(expected.call, expected.lowerCalls), args, run));
}

function carry(carried: CarriedCall, args: readonly unknown[], run: RunDecorators): unknown {
  const { carrier, call } = carried;
  callsByCarrier.set(carrier.argument, carried);
  return runWithMarker(carried, () => run(carrier.addTo(args, call.method.parameterCount)));
}

// In the proxy

export function expectedByCarrier(args: readonly unknown[]): ExpectedCall | undefined {
  const carrier = args.find((each) => callsByCarrier.has(each as object));
  return callsByCarrier.get(carrier as object);
}

export function withoutCarrier(expected: ExpectedCall, args: readonly unknown[]): readonly unknown[] {
  return expected instanceof CarriedCall ? expected.carrier.removeFrom(args) : args;
}

/**
 * True if another decorator wraps this `@WithLock()`, or if there is another `@WithLock()` below it. In both cases, a
 * hidden argument identifies the request on its way through the decorators.
 */
export function isAmongDecorators(expected: ExpectedCall): boolean {
  return expected instanceof CarriedCall || expected.lowerCalls.length > 0;
}

/**
 * Runs a method that has further decorators, under its lock and in its own request's async context. If there is another
 * `@WithLock()` further down, passes it a hidden argument that identifies the request.
 */
export function runAmongDecorators(expected: ExpectedCall, args: readonly unknown[], run: RunOriginal): unknown {
  const [lower, ...others] = expected.lowerCalls;
  const runBelow: RunOriginal =
    lower === undefined
      ? run
      : (passed, lock) => carry(new CarriedCall(lower, others), passed, (withCarrier) => run(withCarrier, lock));

  return inContextOf(expected, () => expected.call.runMethod(args, runBelow));
}

function inContextOf(expected: ExpectedCall, body: () => unknown): unknown {
  return expected instanceof CarriedCall ? restoreAfterDecorators(expected, body) : body();
}
