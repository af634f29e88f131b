// Implements `onBusy`, `onBackendError` and `onLost`: what happens when a call cannot acquire its lock, or loses it.
import { kindOf } from '../../../api/errors/failure-kind.js';
import { LockBackendError } from '../../../api/errors/lock-backend.error.js';
import { LockClosedError } from '../../../api/errors/lock-closed.error.js';
import { LockNotAcquiredError } from '../../../api/errors/lock-not-acquired.error.js';
import { LockQueueFullError } from '../../../api/errors/lock-queue-full.error.js';
import type { LockSkippedMessage } from '../../../api/interfaces/lock-events.interface.js';
import type { Lock } from '../../../api/interfaces/lock.interface.js';
import type { LockKeyContext } from '../../../api/interfaces/with-lock-options.interface.js';
import type { LockHandle } from '../../../locks/engine/holder/lock-handle.js';
import { isDueToStall } from '../../../locks/engine/store/store-failure.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import type { RedisLockService } from '../../service/redis-lock.service.js';
import { withRequest } from '../key/key-context.js';
import type { LockedMethod } from '../method/locked-method.js';
import { activeJobOf } from './active-job.js';

/**
 * What to do after trying to acquire the lock: run the method, or skip it and return `fallback` to the caller. The
 * method only runs without a lock if Redis has failed and `onBackendError` is `'run'`.
 */
export type CallDecision = { readonly action: 'run'; readonly lock: LockHandle | undefined } | SkipDecision;

export interface SkipDecision {
  readonly action: 'skip';
  readonly fallback: unknown;
  /** Set if `fallback` is the result of an `onBusy` function. */
  readonly isFromFunction?: boolean;
}

/** A call that did not get its lock. */
export interface FailedCall {
  readonly method: LockedMethod;
  readonly service: RedisLockService;
  readonly context: LockKeyContext;
  readonly key: string | readonly string[];
}

/** The methods whose calls are being skipped because Redis is unavailable. Each logs an outage only once. */
const methodsInOutage = new WeakSet<LockedMethod>();

/** Call this when the method has acquired its lock or found it held, so that the next Redis outage is logged again. */
export function endOutage(method: LockedMethod): void {
  methodsInOutage.delete(method);
}

/** Returns the error that replaces the method's result, if the lock was lost under `onLost: 'reject'`. */
export function lossToThrow({ policy }: LockedMethod, lock: Lock | undefined): Error | undefined {
  if (lock === undefined || policy.onLost !== 'reject') return undefined;
  return lock.signal.aborted ? (lock.signal.reason as Error) : undefined;
}

export function maySkip({ policy }: LockedMethod): boolean {
  return policy.onBusy !== 'throw' || policy.onBackendError === 'skip';
}

/** Applies `onBusy` and `onBackendError` to a call that did not get its lock. Rethrows all other errors. */
export function applyFailurePolicy(call: FailedCall, error: unknown): CallDecision | Promise<CallDecision> {
  const { method } = call;

  const job = activeJobOf(method, call.context);
  if (job !== undefined && sendsJobBack(method, error)) {
    job.refusal = error;
    throw error;
  }

  if (error instanceof LockNotAcquiredError) {
    endOutage(method);
    return applyOnBusy(call, error);
  }

  if (error instanceof LockBackendError) return applyOnBackendError(call, error);

  // `onBusy: 'skip'` also skips calls that are refused during shutdown. Such methods are typically called by a timer or
  // an event emitter, which would not catch the error.
  if (error instanceof LockClosedError && method.policy.onBusy === 'skip') return skipCall(call, 'closed');
  throw error;
}

/**
 * Whether a queue job goes back to its queue after this lock error. It does if the error may be temporary, unless the
 * decorator sets its own time limit or policy (`onBusy`, `onBackendError`) for that error.
 */
function sendsJobBack({ lockOptions, policy }: LockedMethod, error: unknown): error is Error {
  const { wait = Infinity, backendWait = Infinity } = lockOptions;

  if (error instanceof LockNotAcquiredError) return wait === Infinity && policy.onBusy === 'throw';
  // A collision means that the Redis key holds data other than a lock, so retrying does not help. The job would return
  // to the head of its queue again and again, and block all other jobs.
  if (error instanceof LockBackendError && kindOf(error) !== 'collision') {
    const isThrown = policy.onBackendError === 'throw' || isDueToStall(error);
    return isThrown && wait === Infinity && backendWait === Infinity;
  }
  return error instanceof LockClosedError || error instanceof LockQueueFullError;
}

export function applyOnBusy(call: FailedCall, error: LockNotAcquiredError): CallDecision | Promise<CallDecision> {
  const { onBusy } = call.method.policy;
  if (onBusy === 'throw') throw error;
  if (onBusy === 'skip') return skipCall(call, 'busy');

  return Promise.resolve(onBusy({ ...withRequest(call.context), error })).then((fallback) => ({
    action: 'skip',
    fallback,
    isFromFunction: true,
  }));
}

function applyOnBackendError(call: FailedCall, error: LockBackendError): CallDecision {
  const { policy, target } = call.method;
  // If our own event-loop stall caused the error, always throw. Redis is not at fault, so another process may well
  // hold the lock, and the policy for outages does not apply.
  if (policy.onBackendError === 'throw' || isDueToStall(error)) throw error;
  if (policy.onBackendError === 'run') return runUnprotected(call, error);

  if (!methodsInOutage.has(call.method)) lockLog.skipped(target, error);
  methodsInOutage.add(call.method);
  return skipCall(call, 'backend');
}

export function runUnprotected(call: FailedCall, error: LockBackendError): CallDecision {
  lockLog.unprotected(call.method.target, error);
  call.service.internals.events.publish('unprotected', { ...eventFieldsOf(call), error });
  return { action: 'run', lock: undefined };
}

export function skipCall(call: FailedCall, reason: LockSkippedMessage['reason']): CallDecision {
  call.service.internals.events.publish('skipped', { ...eventFieldsOf(call), reason });
  return { action: 'skip', fallback: undefined };
}

function eventFieldsOf({ method, key }: FailedCall) {
  const keys = typeof key === 'string' ? [key] : [...new Set(key)].sort();
  return { label: method.lockOptions.label, keys, target: method.target };
}
