import type { LockKeyContext } from '../../../api/interfaces/with-lock-options.interface.js';
import type { CancellationToken } from '../../../util/cancellation-token.js';
import type { RedisLockService } from '../../service/redis-lock.service.js';
import { noteValidKey, warnIfFirstKeyFailed } from '../diagnostics/first-key.js';
import { warnOfReverseProxy } from '../diagnostics/reverse-proxy.js';
import type { Key } from '../key/key-template.js';
import type { LockedMethod } from '../method/locked-method.js';
import { activeJobOf, confirmAfterWait } from './active-job.js';
import { optionsOf } from './call-options.js';
import { applyFailurePolicy, endOutage, type CallDecision } from './call-policy.js';
import type { ListenerOptions } from './listener-options.js';
import { requireRealLock } from './real-service.js';
import { keyUnlessReadEarly } from './without-arguments.js';

export interface CallSettings {
  readonly cancellation?: CancellationToken | undefined;
  readonly respelling?: Respelling | undefined;
  /** Set for a direct call of a listener. */
  readonly listener?: ListenerOptions | undefined;
}

/** The keys of a request as its client spelled them, and as its pipes did. */
export interface Respelling {
  readonly keys: readonly string[];
  readonly convertedKeys: readonly string[];
}

/** Builds the key and acquires the lock for one call. If acquiring fails, applies `onBusy` or `onBackendError`. */
export async function acquireForCall(
  method: LockedMethod,
  service: RedisLockService,
  context: LockKeyContext,
  { cancellation, respelling, listener }: CallSettings,
): Promise<CallDecision> {
  const { isPassThrough, engine } = service.internals;
  if (isPassThrough) return { action: 'run', lock: engine.passThroughLock(method.target) };

  const key = respelling?.keys ?? buildKeyAndWarn(method, context);
  noteCall(method, service, key);
  const options = optionsOf(method, context, respelling ? { convertedKeys: respelling.convertedKeys } : listener);

  try {
    const lock = requireRealLock(method, await service.acquire(key, options, cancellation));
    endOutage(method);

    const job = listener === undefined ? undefined : activeJobOf(method, context);
    if (job !== undefined) await confirmAfterWait(job, lock);
    return { action: 'run', lock };
  } catch (error) {
    return applyFailurePolicy({ method, service, context, key }, error);
  }
}

/**
 * Registers the method's templates, which the startup scan has missed if its class is not a provider. A key function
 * has no template, so its keys are checked for mistakes instead.
 */
export function noteCall(method: LockedMethod, { internals }: RedisLockService, key: Key): void {
  if (method.keys.text !== undefined) internals.templates?.addMethod(method);
  else if (typeof key === 'string') internals.keyChecker?.check(key);
  else for (const each of key) internals.keyChecker?.check(each);
}

/** Builds the lock key for a call, and warns if the key, or the failure to build it, points to a setup mistake. */
export function buildKeyAndWarn(method: LockedMethod, context: LockKeyContext): Key {
  try {
    const key = keyUnlessReadEarly(context.args, () => method.keys.keysOf(context));
    noteValidKey(method);
    warnOfReverseProxy(context, key);
    return key;
  } catch (error) {
    warnIfFirstKeyFailed(method, context, error);
    throw error;
  }
}
