// Beside the usual path: Nest leaves the response to a handler with `@Res()`, but that handler was skipped.
import type { ExecutionContext } from '@nestjs/common';
import { HttpAdapterHost, type ModuleRef } from '@nestjs/core';
import { afterPromises } from '../../engine/time/real-time.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import { isResultIgnored } from '../../nest/nest-metadata.js';
import { responseOf, type NodeResponse } from '../../nest/transports/http.transport.js';
import type { LockedMethod } from '../locked-method.js';
import { chainEndOf } from './deferred-work.js';
import type { HandlerCall } from './handler-call.js';

/**
 * Sends the empty response of `'skip'`, with the status and the headers that Nest has set for the route. The result of
 * an `onBusy` function is never sent: the function may respond later, and the result has not passed the serializers.
 */
export async function finishSkipped(call: HandlerCall, execution: ExecutionContext, modules: ModuleRef): Promise<void> {
  const { method, skip } = call;
  const response = responseOf(execution);
  if (response === undefined) return;
  if (!isResultIgnored(execution.getClass(), method.propertyKey, execution.getHandler())) return;

  // An outer interceptor may respond in place of the handler, or throw an exception for a filter.
  await chainEndOf(execution);
  await new Promise<void>(afterPromises);
  if (response.headersSent || response.destroyed) return;

  if (skip?.isFromFunction === true) {
    warnOfNoResponse(method, skip.fallback, response);
  } else {
    const { httpAdapter } = modules.get(HttpAdapterHost, { strict: false });
    httpAdapter.reply(execution.switchToHttp().getResponse(), undefined);
  }
}

/** Unless the function has returned a body, only the end of its first request shows whether it responds by itself. */
function warnOfNoResponse({ state, target }: LockedMethod, result: unknown, response: NodeResponse): void {
  const judge = (): void => {
    if (state.mayWarnOfNoResponse && !response.headersSent) lockLog.fallbackNotSent(target);
    state.mayWarnOfNoResponse = false;
  };

  if (isBody(result)) judge();
  else response.once('close', judge);
}

/** A function that responds later may happen to return a timer, an emitter, a subscription, a collection or its size. */
function isBody(result: unknown): boolean {
  if (typeof result !== 'object' || result === null) return typeof result === 'string';
  return !['unref', 'once', 'unsubscribe', 'has'].some((name) => name in result);
}
