// A method returns an Observable without declaring it. That only shows when it returns, and its caller has a promise by then.
import { RedisLockOptionsError } from '../../errors/redis-lock-options.error.js';
import { lockLog } from '../../events/redis-lock.logger.js';

const refusals = new WeakSet<object>();

/** The error is logged too, because a caller that expects an Observable never awaits the promise. */
export function refuseObservable(target: string): never {
  const message =
    `@WithLock() on ${target} cannot lock an Observable that the method does not declare. ` +
    `Write the return type Observable<…>, and import Observable from 'rxjs' without the keyword "type". ` +
    'The compiler needs "emitDecoratorMetadata": true.';
  const refusal = new RedisLockOptionsError({ option: target, message });

  refusals.add(refusal);
  lockLog.bug(refusal);
  throw refusal;
}

export function isRefusal(error: unknown): boolean {
  return refusals.has(error as object);
}
