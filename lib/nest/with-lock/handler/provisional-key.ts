/*
 * Special case: a key function is first called before the pipes, when reading the method's arguments throws. The
 * function catches that exception and returns a key anyway. That key is *provisional*, because there are two cases:
 *
 * - The function did not need the arguments, and only logged them, for example. The key is right, and the pipes must
 *   run under its lock.
 * - The key is a *fallback*, as in `catch { return 'unknown'; }`. It must not decide whether the method runs.
 *
 * Only the real arguments can tell the two apart. So the key is locked before the pipes, and checked after them.
 */
import type { ExecutionContext } from '@nestjs/common';
import type { LockKeyContext } from '../../../api/interfaces/with-lock-options.interface.js';
import { toKeys } from '../../../locks/options/lock-keys.js';
import { CancellationToken } from '../../../util/cancellation-token.js';
import { rawArgumentsOf } from '../../framework/messages/raw-arguments.js';
import { CLIENT_GONE } from '../../framework/transports/http.transport.js';
import type { RedisLockService } from '../../service/redis-lock.service.js';
import { buildKeyAndWarn, noteCall } from '../call/acquire-for-call.js';
import { optionsOf } from '../call/call-options.js';
import { applyFailurePolicy, endOutage, type CallDecision } from '../call/call-policy.js';
import { requireRealLock } from '../call/real-service.js';
import { missingArguments, NoArgumentsYet } from '../call/without-arguments.js';
import { handlerContext } from '../key/key-context.js';
import type { Key } from '../key/key-template.js';
import type { LockedMethod } from '../method/locked-method.js';

/** The methods whose key function gave different keys with and without the arguments. They lock after the pipes. */
const methodsWithFallback = new WeakSet<LockedMethod>();

/** For each method, the cancellation tokens of the requests that are waiting in `ProvisionalKey.acquire()`. */
const waitsByMethod = new WeakMap<LockedMethod, Set<CancellationToken>>();

/** Locks a key that was computed without the method's arguments, and later checks it against the real arguments. */
export class ProvisionalKey {
  /** Why the lock was not acquired. */
  #refusal: { readonly error: unknown } | undefined;

  constructor(
    private readonly method: LockedMethod,
    private readonly service: RedisLockService,
    private readonly key: Key,
  ) {}

  /**
   * Locks the key before the pipes run, when it is not yet known to be the right key.
   *
   * @throws {NoArgumentsYet} if the lock is not acquired. The request does not fail yet, but runs its pipes unlocked.
   *   Afterwards, `tryRefuse()` checks whether the request really needed this key.
   */
  async acquire(context: LockKeyContext, request: CancellationToken): Promise<CallDecision> {
    const { method, service, key } = this;
    const options = optionsOf(method, context);

    const wait = new CancellationToken(request.hangUp);
    request.addEventListener('abort', () => wait.cancel(request.reason));
    if (request.aborted) wait.cancel(request.reason);

    const waits = waitsByMethod.getOrInsert(method, new Set()).add(wait);
    try {
      const lock = requireRealLock(method, await service.acquire(key, options, wait));
      endOutage(method);
      return { action: 'run', lock };
    } catch (error) {
      if (request.aborted || error === CLIENT_GONE || error instanceof NoArgumentsYet) throw error;

      // Save the failure until the pipes have run. Returning `POSTPONED` would also let the request continue, but one
      // microtask sooner than throwing. The request could then overtake an earlier one that is still in an async pipe.
      this.#refusal = { error };
      throw new NoArgumentsYet();
    } finally {
      waits.delete(wait);
    }
  }

  /** True if the key from the real arguments equals the key that was computed before the pipes. */
  tryConfirm(context: LockKeyContext): boolean {
    const { method, service } = this;
    try {
      const key = buildKeyAndWarn(method, context);
      if (isSameKey(key, this.key)) {
        noteCall(method, service, key);
        return true;
      }

      // The keys differ. If the arguments are the cause, stop locking this method before the pipes.
      if (comesFromArguments(method, context, key)) endProvisionalKeys(method);
    } catch {
      // The error is not lost. After `false`, the caller builds the key again to lock it, and the request fails there.
    }
    return false;
  }

  /**
   * Called after the pipes, to handle a failure that `acquire()` saved before them. If the real arguments produce the
   * key that could not be locked, applies `onBusy` or `onBackendError`. Otherwise returns `undefined`.
   *
   * The failure stays saved, so a retry of the method is refused too: the retry's pipes also ran without the lock.
   */
  tryRefuse(context: LockKeyContext): CallDecision | Promise<CallDecision> | undefined {
    const { method, service, key } = this;
    if (this.#refusal === undefined || !this.tryConfirm(context)) return undefined;

    return applyFailurePolicy({ method, service, context, key }, this.#refusal.error);
  }
}

/**
 * True if the request should skip `key` and lock after the pipes. That applies once we know that the key function needs
 * the arguments, and only returns a default without them, as in `catch { return 'unknown'; }`.
 */
export function trySkipFallback(method: LockedMethod, execution: ExecutionContext, key: Key): boolean {
  if (methodsWithFallback.has(method)) return true;

  try {
    // A microservice or WebSocket message has raw arguments before the pipes, so try the key function on those. Finding
    // a wrong key this early keeps messages in order: a message that waited for it could be overtaken by later ones.
    const args = rawArgumentsOf(execution, method.propertyKey);
    if (args === undefined) return false;

    const context = handlerContext(method.target, execution, args);
    const rawKey = method.keys.keysOf(context);
    // If the message's arguments change the key, make this and later messages lock after the pipes. Earlier messages
    // may already be waiting for `key`. Let them keep waiting, because it may be the right key for them.
    if (!isSameKey(rawKey, key) && comesFromArguments(method, context, rawKey)) methodsWithFallback.add(method);
    return methodsWithFallback.has(method);
  } catch {
    // The raw arguments produce no key. That proves nothing, because a pipe may still turn them into valid ones.
    return false;
  }
}

/**
 * True if `key` depends on the method's arguments. To find out, this calls the key function again without the
 * arguments.
 */
function comesFromArguments(method: LockedMethod, context: LockKeyContext, key: Key): boolean {
  // Do not reuse the key from before the pipes. It may differ just because time passed or a pipe changed the request.
  const keyWithoutArguments = method.keys.keysOf({ ...context, args: missingArguments() });
  return !isSameKey(key, keyWithoutArguments);
}

/**
 * Stops locking this method before the pipes, and lets the waiting requests go on to their pipes. Without arguments,
 * the key function only returns a default such as `'unknown'`, so unrelated requests would queue for one lock.
 */
function endProvisionalKeys(method: LockedMethod): void {
  methodsWithFallback.add(method);
  for (const wait of waitsByMethod.get(method) ?? []) wait.cancel(new NoArgumentsYet());
}

function isSameKey(one: Key, other: Key): boolean {
  return JSON.stringify(toKeys(one)) === JSON.stringify(toKeys(other));
}
