import { AsyncResource } from 'node:async_hooks';
import { currentScope, runInScope } from '../../engine/scope/async-scope.js';

export type AsCaller = <T>(body: () => T) => T;

/**
 * The code that uses a lazy result may have another async context than the call, such as that of another tenant. The
 * method and its key function have to see the context of the call.
 *
 * @returns a function that runs code in the present async context. That code keeps the locks that it holds.
 */
export function captureCaller(): AsCaller {
  const caller = new AsyncResource('nestjs-redis-lock:call');
  return (body) => {
    const scope = currentScope();
    return caller.runInAsyncScope(() => runInScope(scope, body));
  };
}
