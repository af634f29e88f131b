import { printValue } from '../../api/errors/print-value.js';
import { withCallContext, RedisLockOptionsError } from '../../api/errors/redis-lock-options.error.js';
import type { OnOneReplicaOptions, OnOneReplicaOptionsInput } from '../../api/interfaces/job-options.interface.js';
import type { WithLockOptions } from '../../api/interfaces/with-lock-options.interface.js';
import { PREVIOUS_RUN_WAIT_MS } from '../../jobs/core/rules/job.js';
import { checkRepeat, JOB_RULES } from '../../jobs/job-options.js';
import { misplaced, readOptions, withoutUndefined, type RulesFor } from '../../locks/options/option-rules.js';
import { shortenLongKey } from '../../locks/options/shorten-long-key.js';
import { describeLock, requireLockableMethod, nameOf, replaceWithLocked } from '../with-lock/decoration.js';
import { keyPattern } from '../with-lock/key/key-parts.js';
import { compileKey } from '../with-lock/key/key-template.js';
import type { WithLockDecoratorFor } from '../with-lock/with-lock-decorator.type.js';
import { WITH_LOCK_RULES } from '../with-lock/with-lock.decorator.js';
import { DecoratedJob } from './decorated-job.js';

/**
 * The default lock options for a job method that is also a route. A request to that route does not count as a scheduled
 * run. It only acquires the job lock, as `@WithLock()` would with these options.
 */
const AS_HANDLER = { onBusy: 'skip', reentry: 'share', renew: true } as const;

const refuse = misplaced('leave it out of @OnOneReplica(), because a second replica could run the job');

/**
 * The names of the `@WithLock()` options that are safe for jobs.
 *
 * Do not define `OnOneReplicaOptions` as `Pick<WithLockOptions, SafeForJobs>`. That would drop the options that apps
 * add through module augmentation.
 */
type SafeForJobs =
  | 'ttl'
  | 'backendWait'
  | 'signal'
  | 'renew'
  | 'maxHold'
  | 'minHold'
  | 'reentry'
  | 'release'
  | 'metadata'
  | 'label'
  | 'transaction'
  | 'name'
  | 'onBusy'
  | 'onBackendError'
  | 'onLost'
  | 'until';

/**
 * Rejects the `@WithLock()` options that are unsafe for jobs. The types ensure that every option outside `SafeForJobs`
 * is listed here, and is omitted from `OnOneReplicaOptions`.
 */
const NOT_FOR_JOBS: RulesFor<Omit<WithLockOptions, SafeForJobs>> = {
  wait: refuse,
  permits: refuse,
  shared: refuse,
  ticket: refuse,
  onEveryReplica: misplaced('leave it out, or replace @OnOneReplica() with @WithLock()'),
} satisfies RulesFor<Omit<WithLockOptions, keyof OnOneReplicaOptions>>;

const RULES: RulesFor<OnOneReplicaOptions> = { ...WITH_LOCK_RULES, ...JOB_RULES, ...NOT_FOR_JOBS };

/**
 * The type of the decorator that `OnOneReplica()` returns. It only compiles on an async method.
 *
 * @publicApi
 */
export type OnOneReplicaDecorator = WithLockDecoratorFor<[]> & RefusesOtherMethods;

type RefusesOtherMethods = <Method extends (...args: any[]) => unknown>(
  target: object,
  propertyKey: string | symbol,
  descriptor: TypedPropertyDescriptor<Method>,
) => { readonly 'a method under @OnOneReplica() must be async and return a promise, not': ReturnType<Method> };

/**
 * Runs a method under `@Cron()`, `@Interval()` or `@Timeout()` on one replica, while the others skip it. Put it below
 * the scheduling decorator. Each tick runs once, however short the job is. If a tick does not run, the log says why.
 *
 * To run the job manually, call `locks.runNow(name)`. Calling the method directly counts as a tick under
 * `@Interval()`, and within a second of the timer under `@Timeout()`, unless the caller holds the lock `name`.
 *
 * @example
 * ```ts
 * import { OnOneReplica } from 'nestjs-redis-lock';
 * ```
 * > ```ts
 * >@Cron('0 3 * * *', { timeZone: 'UTC' })
 * >@OnOneReplica('cleanup')
 * > async cleanUp() {
 * >   await this.orders.deleteAbandoned();
 * > }
 * > ```
 *
 * @param name - the name of the job, and the key of its lock. It is a plain string, not a template. Each job needs its
 *   own.
 * @throws {RedisLockOptionsError} when the class is defined, if the name or an option is invalid; at startup, if the
 *   method has no schedule, another job has the name, or a `@WithLock()` is above this decorator or locks the name.
 *
 * @publicApi
 */
export function OnOneReplica(name: string, options: OnOneReplicaOptionsInput = {}): OnOneReplicaDecorator {
  return (target: object, propertyKey: string | symbol, descriptor: PropertyDescriptor): any => {
    const decorated = { decorator: '@OnOneReplica()', target, propertyKey, descriptor, declaredAs: propertyKey };
    requireLockableMethod(decorated);
    const read = withCallContext(`@OnOneReplica() on ${nameOf(target, propertyKey)}`, () => {
      checkName(name);
      return readJobOptions(options);
    });

    const lockOptions = { ...AS_HANDLER, ...withoutUndefined(read), wait: PREVIOUS_RUN_WAIT_MS, minHold: 0 };
    const method = { ...describeLock(decorated, compileKey(name), lockOptions), isJob: true };
    const job = new DecoratedJob(shortenLongKey(name), read, method, target);

    replaceWithLocked(decorated, method, { onDirectCall: (call) => job.call(call), invoke: job.invoke });
    return descriptor;
  };
}

function checkName(name: unknown): void {
  const nameError = (remedy: string): Error =>
    new RedisLockOptionsError({ option: 'name of the job', value: printValue(name), remedy });

  if (typeof name !== 'string' || name === '') {
    throw nameError("pass a string as the first argument, as in @OnOneReplica('export')");
  }
  if (/[{}]/u.test(name)) {
    throw nameError('it is not a template, so remove the braces; for one job per tenant, call locks.addJob()');
  }
  keyPattern([name], [], nameError);
}

function readJobOptions(given: OnOneReplicaOptionsInput): OnOneReplicaOptions {
  const options = readOptions<OnOneReplicaOptions>(given, RULES);
  const hasCatchUp = (options.catchUp ?? 0) > 0 || options.onInterrupted === 'repeat';
  if (options.onBackendError === 'run' && hasCatchUp) {
    const option =
      options.onInterrupted === 'repeat' ? "onInterrupted: 'repeat' and the catchUp that it needs" : 'catchUp';
    const remedy = `leave it out with ${option}, which would run the tick once more when Redis is back`;
    throw new RedisLockOptionsError({ option: 'onBackendError', value: printValue('run'), remedy });
  }

  checkRepeat(options);
  return options;
}
