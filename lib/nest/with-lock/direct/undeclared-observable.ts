// Rejects a direct call whose method returns an Observable without declaring that return type. This is only detected
// when the method runs, and by then its caller has already been given a promise instead of an Observable.
import { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';
import { lockLog } from '../../events/redis-lock.logger.js';

const refusals = new WeakSet<object>();

/** Logs and throws the error. Throwing alone would go unnoticed: the caller expects an Observable, and never awaits. */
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
