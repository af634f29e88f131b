import { AsyncResource } from 'node:async_hooks';
import { currentScope, runInScope } from '../../engine/scope/async-scope.js';

export type AsCaller = <T>(body: () => T) => T;

/**
 * Captures the current async context, and returns a function that runs code in it later.
 *
 * A locked method may only run once its result is awaited or subscribed to. That can happen in a different context,
 * such as another tenant's, but the method and its key function must see the context of the original call.
 *
 * The list of held locks is not captured: `body` sees the locks that are held where the returned function is called.
 */
export function captureCaller(): AsCaller {
  const caller = new AsyncResource('nestjs-redis-lock:call');
  return (body) => {
    const scope = currentScope();
    return caller.runInAsyncScope(() => runInScope(scope, body));
  };
}
