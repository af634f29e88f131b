/*
 * Beside the usual path: before the pipes, a key function reads the arguments, catches the exception, and returns a key.
 *
 * If it has only logged the arguments, that key is right, and the pipes have to run under its lock. If the key is the
 * fallback of its `catch`, it must decide nothing. Only the real arguments show which is the case. So the key is locked
 * before the pipes, and is checked after them.
 */
import type { ExecutionContext, Type } from '@nestjs/common';
import { ModulesContainer, type ModuleRef } from '@nestjs/core';
import { CancellationToken } from '../../engine/util/cancellation-token.js';
import type { LockKeyContext } from '../../interfaces/with-lock-options.interface.js';
import { configOf, hasCustomGlobalPipes } from '../../nest/discovery.js';
import { interceptorsOf, isPiped, parametersOf } from '../../nest/nest-metadata.js';
import { originalOf } from '../../nest/replacement.js';
import { toKeys } from '../../options/lock-keys.js';
import { keyOf } from '../acquire-for-call.js';
import { optionsOf } from '../call-options.js';
import { applyFailurePolicy, type CallDecision } from '../call-policy.js';
import { noLockYet } from '../current-lock.decorator.js';
import { lockedMethodsOf, type LockedMethod } from '../locked-method.js';
import type { Key, ServiceAdapter } from '../service-adapter.js';
import { missingArguments, NoArgumentsYet } from './without-arguments.js';

/**
 * A message that waits for a fallback loses its place among the messages of its real key. So it only locks a provisional
 * key if something may need that lock between our interceptor and the method.
 */
export function needsProvisionalKey(execution: ExecutionContext, moduleRef: ModuleRef, ours: Type): boolean {
  if (!['rpc', 'ws'].includes(execution.getType())) return true;

  const [type, handler] = [execution.getClass(), execution.getHandler()];
  const [method, lower] = lockedMethodsOf(handler);
  const isOnlyWrapper = method && lower === undefined && originalOf(handler) === originalOf(method.original);
  if (!isOnlyWrapper) return true;

  // If the app has applied our interceptor once more, the outer one has the locks.
  const modules = moduleRef.get(ModulesContainer, { strict: false });
  const chain = [...(configOf(modules).getGlobalInterceptors?.() ?? []), ...[type, handler].flatMap(interceptorsOf)];
  if (chain.slice(0, -1).some((each) => each === ours || each instanceof ours)) return true;

  // Most apps have a global `ValidationPipe`. If it counted, their messages would lose their order.
  if (hasCustomGlobalPipes(modules)) return true;

  // Without decorated parameters, the pipes of the method and of its class still get the payload.
  const parameters = parametersOf(type, method.propertyKey).map(([, parameter]) => parameter);
  const hasPipe = [{ index: 0 }, ...parameters].some((each) => isPiped(each, type, handler));
  return hasPipe || parameters.some(({ factory }) => factory !== undefined && factory !== noLockYet);
}

/** The provisional key of one request. */
export class ProvisionalKey {
  /** Why the lock was not acquired. */
  #refusal: { readonly error: unknown } | undefined;

  constructor(
    private readonly method: LockedMethod,
    private readonly service: ServiceAdapter,
    private readonly key: Key,
  ) {}

  /** @throws {NoArgumentsYet} if the lock is refused. The request then runs its pipes, to learn whether that counts. */
  async acquire(context: LockKeyContext, request: CancellationToken): Promise<CallDecision> {
    const { method, service, key } = this;
    const options = optionsOf(method, context);

    const wait = new CancellationToken();
    request.addEventListener('abort', () => wait.cancel(request.reason));
    if (request.aborted) wait.cancel(request.reason);

    method.state.provisionalWaits.add(wait);
    try {
      const lock = await service.acquire(method, key, options, wait);
      method.state.isInOutage = false;
      return { action: 'run', lock };
    } catch (error) {
      if (request.aborted || error instanceof NoArgumentsYet) throw error;

      this.#refusal = { error };
      throw new NoArgumentsYet();
    } finally {
      method.state.provisionalWaits.delete(wait);
    }
  }

  /**
   * Returns whether the real arguments make the same key. If the arguments have changed the key, the method stops using
   * provisional keys.
   */
  tryConfirm(context: LockKeyContext): boolean {
    const { method, service } = this;
    try {
      const key = keyOf(method, context);
      if (isSameKey(key, this.key)) {
        service.keyChecker.checkCall(method, key);
        return true;
      }

      // A key may also change with the time, or because a pipe has changed the request.
      const keyWithoutArguments = method.keys.keysOf({ ...context, args: missingArguments() });
      if (!isSameKey(key, keyWithoutArguments)) endProvisionalKeys(method);
    } catch {
      // The acquisition after the pipes calls the function again, and throws its error.
    }
    return false;
  }

  /**
   * Applies `onBusy` and `onBackendError` if the key was refused, and is the right one. A retry of the method is refused
   * too, because its pipes have also run without the lock.
   */
  tryRefuse(context: LockKeyContext): CallDecision | Promise<CallDecision> | undefined {
    const { method, service, key } = this;
    if (this.#refusal === undefined || !this.tryConfirm(context)) return undefined;

    return applyFailurePolicy({ method, service, context, key }, this.#refusal.error);
  }
}

/** All requests of a function with a fallback would take turns for that one key. So they wait for their pipes instead. */
function endProvisionalKeys({ state }: LockedMethod): void {
  state.keyNeedsArguments = true;
  for (const wait of state.provisionalWaits) wait.cancel(new NoArgumentsYet());
}

function isSameKey(one: Key, other: Key): boolean {
  return JSON.stringify(toKeys(one)) === JSON.stringify(toKeys(other));
}
