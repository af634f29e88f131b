import type { Lock } from '../../api/interfaces/lock.interface.js';
import type { ApplyTrap, Method } from '../framework/reflection/replacement.js';
import type { ParameterFiller } from './current-lock.decorator.js';
import { expectedInContext, type ExpectedCall } from './handler/expected-call.js';
import {
  expectedByCarrier,
  isAmongDecorators,
  runAmongDecorators,
  withoutCarrier,
} from './handler/other-decorators.js';
import { prepareIfListener } from './listener-methods.js';
import type { LockedMethod, DirectCall, RunOriginal } from './method/locked-method.js';
import { transparentReplacementOf } from './proxy-above.js';

/** Calls the original method, once a call has its lock. */
export type Invoke = (original: Method, self: unknown, args: readonly unknown[], lock: Lock | undefined) => unknown;

const invokeDirectly: Invoke = (original, self, args) => Reflect.apply(original, self, args);

/** What differs between `@WithLock()` and `@OnOneReplica()`. */
export interface ProxyHooks {
  /** Locks and runs a direct call: one that does not come through the interceptor, such as `this.method()`. */
  readonly onDirectCall: (call: DirectCall) => unknown;
  /** Overrides how the original method is called. `@OnOneReplica()` uses this to supply the current job run. */
  readonly invoke?: Invoke;
}

/**
 * Creates the proxy that replaces a locked method. If Nest calls it for a request, the proxy hands the call to that
 * request's `HandlerCall`. Any other call goes to `hooks.onDirectCall`.
 */
export function lockProxy(
  owner: object,
  method: LockedMethod,
  fillCurrentLock: ParameterFiller,
  hooks: ProxyHooks,
): Method {
  const { onDirectCall, invoke = invokeDirectly } = hooks;

  const apply: ApplyTrap = (original, self, given) => {
    const runOriginal: RunOriginal = (args, lock) => invoke(original, self, fillCurrentLock(args, lock), lock);

    const { expected, args } = tryClaim(method, given);
    if (expected === undefined) return onDirectCall({ method, self, args, body: (lock) => runOriginal(args, lock) });
    if (isAmongDecorators(expected)) return runAmongDecorators(expected, args, runOriginal);

    return expected.call.runMethod(args, runOriginal);
  };
  const proxy = transparentReplacementOf(owner, method, apply);
  prepareIfListener(owner, method);
  return proxy;
}

interface Claim {
  /** Links the call to its request. `undefined` for a direct call. */
  readonly expected: ExpectedCall | undefined;
  /** The method's real arguments, without the extra one that we may have added to identify the request. */
  readonly args: readonly unknown[];
}

/**
 * Finds the request, if any, for which Nest is calling this method. The request's `ExpectedCall` is a single-use marker
 * that says "Nest is about to call the method". This function uses it up.
 */
export function tryClaim(method: LockedMethod, given: readonly unknown[]): Claim {
  // If other decorators wrap the method, an extra argument (the carrier) identifies the request: see
  // handler/other-decorators.ts. Otherwise the request is found in the async context.
  const expected = expectedByCarrier(given) ?? expectedInContext(method);
  if (expected === undefined) return { expected, args: given };

  const args = withoutCarrier(expected, given);
  // A decorator on another locked method may call this method with the same arguments, including the extra one that
  // identifies the request. That request is for the other method, so treat this as a call without a request.
  if (expected.call.method !== method) return { expected: undefined, args };

  expected.claim();
  return { expected, args };
}
