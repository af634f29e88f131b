// Special case: a handler with `@Res()` did not get its lock, and was skipped. Nest expects that handler to send the
// response itself, so the request would hang.
import type { ExecutionContext } from '@nestjs/common';
import { HttpAdapterHost, ModulesContainer, type ModuleRef } from '@nestjs/core';
import { realSleep } from '../../../util/time/real-time.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import { hasGlobalInterceptors } from '../../framework/reflection/discovery.js';
import { interceptorsOf, isResultIgnored } from '../../framework/reflection/nest-metadata.js';
import { responseOf, type NodeResponse } from '../../framework/transports/http.transport.js';
import { chainEndOf } from '../compat/deferred-work.js';
import type { LockedMethod } from '../method/locked-method.js';
import type { HandlerCall } from './handler-call.js';

/**
 * How long other interceptors get to respond or throw, before a skipped request is treated as unanswered. Nest does not
 * signal when class-level and global interceptors have finished, so the wait is fixed. One second is enough for a
 * database query, and well within a webhook's timeout.
 */
const INTERCEPTOR_GRACE_MS = 1_000;

/** The methods whose `onBusy` function has already been checked for leaving a request unanswered. */
const checkedMethods = new WeakSet<LockedMethod>();

/**
 * Deals with a request that has no response because its `@Res()` handler was skipped. With the `'skip'` policy, sends
 * an empty response with the route's status and headers. An `onBusy` function has to send the response itself.
 */
export async function finishSkipped(call: HandlerCall, execution: ExecutionContext, modules: ModuleRef): Promise<void> {
  const { method, skip } = call;
  const response = responseOf(execution);
  if (response === undefined || !isUnanswered(response)) return;
  if (!isResultIgnored(execution.getClass(), method.propertyKey, execution.getHandler())) return;

  if (hasOtherInterceptors(execution, modules)) {
    await chainEndOf(execution);
    await realSleep(INTERCEPTOR_GRACE_MS, new Promise<void>((resolve) => response.once('close', resolve)));
  }
  if (!isUnanswered(response)) return;

  if (skip?.isFromFunction === true) {
    // Do not send what `onBusy` returned. It has not passed through the serializers, and `onBusy` may respond later.
    warnOfNoResponse(method, skip.fallback, response);
  } else {
    const { httpAdapter } = modules.get(HttpAdapterHost, { strict: false });
    httpAdapter.reply(execution.switchToHttp().getResponse(), undefined);
  }
}

function isUnanswered({ headersSent, destroyed }: NodeResponse): boolean {
  return !headersSent && !destroyed;
}

function hasOtherInterceptors(execution: ExecutionContext, modules: ModuleRef): boolean {
  const own = [execution.getClass(), execution.getHandler()].flatMap(interceptorsOf);
  return own.length > 1 || hasGlobalInterceptors(modules.get(ModulesContainer, { strict: false }));
}

/** Warns if an `onBusy` function leaves a `@Res()` request unanswered. Each method is checked only once. */
function warnOfNoResponse(method: LockedMethod, result: unknown, response: NodeResponse): void {
  const judge = (): void => {
    if (!checkedMethods.has(method) && !response.headersSent) lockLog.fallbackNotSent(method.target);
    checkedMethods.add(method);
  };

  // If `onBusy` returned a body, the app wrongly expects Nest to send it, so check now. Otherwise `onBusy` may still
  // respond later, so check when the response closes.
  if (isBody(result)) judge();
  else response.once('close', judge);
}

/** An `onBusy` function that responds later may return an object by accident. These methods identify such objects. */
const METHODS_OF_NON_BODIES = [
  'unref', // a timer: `() => setTimeout(…)`
  'once', // an emitter: `() => events.once(…)`
  'unsubscribe', // a subscription: `() => done$.subscribe(…)`
  'has', // a Set or a Map: `() => waiting.add(…)`
];

/** True if an `onBusy` result looks like a response body. A number does not: `() => list.push(…)` returns one. */
function isBody(result: unknown): boolean {
  if (typeof result !== 'object' || result === null) return typeof result === 'string';
  return !METHODS_OF_NON_BODIES.some((name) => name in result);
}
