import type { ExecutionContext } from '@nestjs/common';
import type { LockKeyContext } from '../../../api/interfaces/with-lock-options.interface.js';
import type { RequestField } from '../../framework/transports/http.transport.js';
import { transportOf } from '../../framework/transports/transports.js';

/** Creates the context from which a direct call's key is built. It has the arguments, but no request. */
export function callContext(target: string, args: readonly unknown[]): LockKeyContext {
  return { transport: 'call', target, args } as LockKeyContext;
}

/**
 * Creates the context from which the key is built when Nest calls the method as a handler.
 *
 * Performance: request fields such as `query` and `ip` are not copied, because Express computes some on each read.
 * `withRequest()` adds them where they are needed.
 */
export function handlerContext(target: string, execution: ExecutionContext, args: readonly unknown[]): LockKeyContext {
  const caller = transportOf(execution);
  const transport = caller?.name ?? 'call';
  const request: unknown = transport === 'http' ? execution.getArgByIndex(0) : undefined;
  const data = caller?.dataOf(execution);
  return { transport, target, execution, args, request, data } as LockKeyContext;
}

/** Makes the compiler report a field that `withRequest()` does not copy. */
type AllFields = Record<keyof LockKeyContext, unknown>;

/**
 * Returns the context with `params`, `body` and the other request fields added. This is what the app's key, `metadata`,
 * `ticket` and `onBusy` functions receive.
 */
export function withRequest(context: Omit<LockKeyContext, RequestField>): LockKeyContext {
  const { params, query, body, headers, user, ip } = (context.request ?? {}) as Record<RequestField, unknown>;
  return { ...context, params, query, body, headers, user, ip } satisfies AllFields as LockKeyContext;
}
