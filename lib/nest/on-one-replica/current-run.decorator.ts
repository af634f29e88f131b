import { createParamDecorator, type ExecutionContext } from '@nestjs/common';
import { RedisLockOptionsError } from '../../api/errors/redis-lock-options.error.js';
import { parameterFiller, type ParameterFiller } from '../with-lock/current-lock.decorator.js';
import { lockedMethodsOf } from '../with-lock/method/locked-method.js';

/**
 * Throws if a route uses `@CurrentRun()` without `@OnOneReplica()`.
 *
 * This is the parameter factory of `@CurrentRun()`, so Nest only calls it for routes. It returns nothing, because the
 * run has not started yet. `runFiller()` sets the parameter later.
 */
function noRunYet(_: unknown, execution: ExecutionContext): void {
  if (lockedMethodsOf(execution.getHandler()).some(({ isJob }) => isJob === true)) return;

  const target = `${execution.getClass().name}.${execution.getHandler().name}`;
  const message = `${target} uses @CurrentRun() but has no @OnOneReplica(). Add @OnOneReplica(), or remove the parameter.`;
  throw new RedisLockOptionsError({ option: '@CurrentRun()', message });
}

const currentRunParameter = createParamDecorator(noRunYet);

/**
 * Injects the `RunningJob` into a parameter of an `@OnOneReplica()` method. Nested code can get it from
 * `locks.currentRun()`.
 *
 * A value that a caller passes for the parameter is ignored, with a warning. To set `due`, call `locks.runNow()`.
 *
 * @example
 * ```ts
 * import { CurrentRun, OnOneReplica, type RunningJob } from 'nestjs-redis-lock';
 * ```
 * > ```ts
 * >@Cron('0 22 * * *', { timeZone: 'UTC' })
 * >@OnOneReplica('export', { catchUp: '6h' })
 * > async exportOrders(@CurrentRun() run: RunningJob) {
 * >   // A late run may start after midnight, so take the day from the tick.
 * >   await this.orders.exportDay(run.due);
 * > }
 * > ```
 *
 * @publicApi
 */
export function CurrentRun(): ParameterDecorator {
  return currentRunParameter();
}

export function runFiller(prototype: object, propertyKey: string | symbol): ParameterFiller {
  return parameterFiller(noRunYet, prototype, propertyKey);
}
