// Warns if a method's first call has no valid key. A typo in its template or key function may make every call fail.
import type { IncomingMessage } from 'node:http';
import { isBug, LockKeyError } from '../../../api/errors/lock-key.error.js';
import { IF_FIELD_RESOLVER } from '../../../api/errors/remedies.js';
import type { LockKeyContext } from '../../../api/interfaces/with-lock-options.interface.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import { isFieldResolver } from '../../framework/transports/graphql.transport.js';
import type { LockedMethod } from '../method/locked-method.js';

/** The methods whose first call has been checked: either its key was valid, or the warning was logged. */
const checkedMethods = new WeakSet<LockedMethod>();

export function noteValidKey(method: LockedMethod): void {
  checkedMethods.add(method);
}

export function warnIfFirstKeyFailed(method: LockedMethod, context: LockKeyContext, error: unknown): void {
  const isKeyError = error instanceof LockKeyError || error instanceof TypeError;
  if (!isKeyError || checkedMethods.has(method)) return;

  checkedMethods.add(method);
  lockLog.keyNeverMade(method.target, whyNoKey(method, context, error), mayNeedUpload(method, context));
}

function whyNoKey({ keys, original }: LockedMethod, { execution }: LockKeyContext, error: Error): string {
  const isLoggedAsBug = execution !== undefined && isBug(error);
  if (isLoggedAsBug) return 'see the error.';

  // A template's error is safe to log: it names the placeholder, never what the client sent. A key function's error may
  // contain anything, so its message is left out.
  if (keys.text !== undefined) return error.message;

  const lacksQuery = execution === undefined && isFieldResolver(original);
  return `its key function failed.${lacksQuery ? ` ${IF_FIELD_RESOLVER}.` : ''}`;
}

/**
 * True if the key may have failed because a multipart body has not been parsed yet. This happens if `FileInterceptor`
 * or a similar interceptor is written above `@WithLock()`. The key is then built first, and the body is parsed later.
 */
function mayNeedUpload({ keys }: LockedMethod, context: LockKeyContext): boolean {
  const mayUseBody = keys.text === undefined || keys.parts.some(({ root }) => root === 'body');

  // Fastify wraps Node's request, and exposes it as `raw`.
  const request = (context.request ?? {}) as Partial<IncomingMessage> & { readonly raw?: IncomingMessage };
  const { headers, readableEnded } = request.raw ?? request;
  const isUnreadUpload = /^multipart\//iu.test(headers?.['content-type'] ?? '') && readableEnded !== true;
  return mayUseBody && isUnreadUpload;
}
