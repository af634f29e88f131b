import { createParamDecorator, type ExecutionContext } from '@nestjs/common';
import { RedisLockOptionsError } from '../../api/errors/redis-lock-options.error.js';
import { parametersOf } from '../framework/reflection/nest-metadata.js';
import { isLocked } from './method/locked-method.js';

/**
 * The parameter factory of `@CurrentLock()`. It only checks that the handler is locked. Nest calls it before the pipes,
 * when the lock may not be acquired yet, so `lockFiller()` fills in the parameter later.
 */
function noLockYet(_: unknown, execution: ExecutionContext): void {
  if (isLocked(execution.getHandler())) return;

  const target = `${execution.getClass().name}.${execution.getHandler().name}`;
  const message = `${target} uses @CurrentLock() but has no @WithLock(). Put @WithLock() on the method.`;
  throw new RedisLockOptionsError({ option: '@CurrentLock()', message });
}

const currentLockParameter = createParamDecorator(noLockYet);

/**
 * Injects the current `Lock` into a parameter of a `@WithLock()` handler. The value is `undefined` when the handler
 * runs unlocked because of `onBackendError: 'run'`, so write `lock?.signal` with that option. With several
 * `@WithLock()` decorators, the parameter gets the bottom one's lock. Pipes get `undefined` for the parameter.
 *
 * @example
 * ```ts
 * import { CurrentLock, WithLock, type Lock } from 'nestjs-redis-lock';
 * ```
 * > ```ts
 * >@Post('import')
 * >@WithLock('price-import')
 * > async importPrices(@CurrentLock() lock: Lock) {
 * >   const prices = await this.prices.download();
 * >   lock.signal.throwIfAborted(); // throws if the lock was lost
 * >   await this.prices.save(prices, lock.fencingToken);
 * > }
 * > ```
 *
 * @throws {RedisLockOptionsError} when a handler without `@WithLock()` is called.
 * @publicApi
 */
export function CurrentLock(): ParameterDecorator {
  return currentLockParameter();
}

/** Puts `value` into a call's arguments, for example the lock at the position of each `@CurrentLock()` parameter. */
export type ParameterFiller = (args: readonly unknown[], value: unknown) => readonly unknown[];

/**
 * Creates the function that puts a lock into the method's `@CurrentLock()` parameters. With several `@WithLock()`
 * decorators, the bottom one runs last, so the method receives its lock.
 */
export function lockFiller(prototype: object, propertyKey: string | symbol): ParameterFiller {
  return parameterFiller(noLockYet, prototype, propertyKey);
}

/**
 * Creates a `ParameterFiller` for one custom parameter decorator on one method.
 *
 * @param wanted - identifies that decorator: the factory that was passed to `createParamDecorator()`.
 */
export function parameterFiller(wanted: unknown, prototype: object, propertyKey: string | symbol): ParameterFiller {
  // The parameter positions are looked up on the first call, when all of the method's decorators have been applied.
  let positions: readonly number[] | undefined;

  return (args, value) => {
    positions ??= parametersOf(prototype.constructor, propertyKey).flatMap(([, { factory, index }]) =>
      factory === wanted ? index : [],
    );
    if (value === undefined || positions.length === 0) return args;

    const filled = [...args];
    for (const position of positions) filled[position] = value;
    return filled;
  };
}
