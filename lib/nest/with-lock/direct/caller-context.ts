import { AsyncResource } from 'node:async_hooks';
import { currentScope, runInScope } from '../../../locks/engine/scope/async-scope.js';

export type AsCaller = <T>(body: () => T) => T;

/**
 * Captures the current async context, and returns a function that runs code in it later.
 *
 * Some locked methods do not start until their result is awaited or subscribed to. That can happen in another context,
 * such as another tenant's. The method and its key function must still see the context of the original call.
 */
export function captureCaller(): AsCaller {
  const caller = new AsyncResource('nestjs-redis-lock:call');
  return (body) => {
    // The async context also lists the locks that are held. Keep the current list, instead of restoring the old one.
    const scope = currentScope();
    return caller.runInAsyncScope(() => runInScope(scope, body));
  };
}
