import type { CancellationToken } from '../engine/util/cancellation-token.js';
import { LockBackendError } from '../errors/lock-backend.error.js';
import { LockClosedError } from '../errors/lock-closed.error.js';
import { LockKeyError } from '../errors/lock-key.error.js';
import { LockNotAcquiredError } from '../errors/lock-not-acquired.error.js';
import { withCallContext, RedisLockOptionsError } from '../errors/redis-lock-options.error.js';
import type { RedisLockError } from '../errors/redis-lock.error.js';
import type { EventPublisher } from '../events/event-publisher.js';
import type { LockSkippedMessage } from '../interfaces/lock-events.interface.js';
import type { LockOptions } from '../interfaces/lock-options.interface.js';
import type { Lock } from '../interfaces/lock.interface.js';
import type { LockKeyContext } from '../interfaces/with-lock-options.interface.js';
import { freezeChecked, LOCK_OPTION_RULES } from '../options/lock-options.js';
import { checkOptions } from '../options/option-rules.js';
import { MAX_METADATA_LENGTH } from '../redis-lock.constants.js';
import { lockLog } from '../redis-lock.logger.js';
import { withRequest } from './key/key-context.js';
import type { LockedMethod } from './locked-method.js';
import { warnOfProxy } from './proxy-address.js';
import { ignoreFailure, isThenable } from '../nest/thenable.js';

/** The lock service as `@WithLock()` uses it, with members that its public type leaves out. */
export interface DecoratorLockService {
  /** `true` if methods run without their locks, as some unit tests want. In some mocks every property is truthy. */
  readonly isPassThrough: unknown;
  /** Acquires a lock. `wait` stops the waiting, as `options.signal` does. A mock may lack the method. */
  acquire?(key: string | readonly string[], options: LockOptions, wait: CancellationToken | undefined): Promise<Lock>;
  /** A mock may lack it. */
  readonly publisher?: Pick<EventPublisher, 'publish'>;
  /** The lock that a method gets with `isPassThrough`. */
  passThroughLock(target: string): Lock;
}

/** How a call goes on: with its lock, which is missing with `onBackendError: 'run'`, or with a value instead. */
export type CallDecision = { readonly lock: Lock | undefined } | { readonly fallback: unknown };

/** Takes the lock for one call, and applies the policies of the decorator when that fails. `wait` stops the waiting. */
export function acquireForCall(
  method: LockedMethod,
  service: DecoratorLockService,
  context: LockKeyContext,
  wait?: CancellationToken,
): Promise<CallDecision> {
  // Not async: one more promise would slow down every call.
  try {
    if (service.isPassThrough === true) return Promise.resolve({ lock: service.passThroughLock(method.target) });
    const acquired = service.acquire?.(keyOf(method, context), optionsOf(method, context), wait);
    if (!isThenable(acquired)) throw noService(method);
    return acquired.then(
      (lock: Partial<Lock> | undefined) => {
        // The service may be a mock, which returns anything.
        if (!Array.isArray(lock?.keys) || lock[Symbol.asyncDispose] === undefined) throw noService(method);
        method.isInOutage = false;
        return { lock: lock as Lock };
      },
      (error: unknown) => onRefused(method, service, context, error),
    );
  } catch (error) {
    // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- thrown by the key function
    return Promise.reject(error);
  }
}

/** The loss that callers get instead of a result with `onLost: 'reject'`, but never instead of an error. */
export function lossOf({ policy }: LockedMethod, lock: Lock): Error | undefined {
  return policy.onLost === 'reject' && lock.signal.aborted ? (lock.signal.reason as Error) : undefined;
}

function noService({ target }: LockedMethod): RedisLockOptionsError {
  const message = `@WithLock() on ${target} got a lock service that returns no lock. Do not mock RedisLockService: use RedisLockTestingModule or useLocksInMemory() from nestjs-redis-lock/testing, with passThrough if locks do not matter.`;
  return new RedisLockOptionsError({ option: 'RedisLockService', message });
}

/**
 * Makes the key. Warns when a call is refused before any call has made a key: the key may be misspelt, and refuse all of
 * them.
 */
function keyOf(method: LockedMethod, context: LockKeyContext): string | readonly string[] {
  const { keys, target } = method;
  try {
    const key = keys.keysOf(context);
    method.isKeyKnown = true;
    warnOfProxy(context, key);
    return key;
  } catch (error) {
    if ([LockKeyError, TypeError].some((type) => error instanceof type) && !method.isKeyKnown) {
      method.isKeyKnown = true;
      // The errors of templates name the part, never what the client sent. Those of key functions may contain anything.
      lockLog.keyNeverMade(target, keys.text === undefined ? 'its key function failed.' : (error as Error).message);
    }
    throw error;
  }
}

/** @throws {RedisLockOptionsError} when a function for an option returned something other than a text. */
export function optionsOf({ lockOptions, target }: LockedMethod, context: LockKeyContext): LockOptions {
  const { metadata, ticket } = lockOptions;
  if (typeof metadata !== 'function' && typeof ticket !== 'function') return lockOptions as LockOptions;
  const made = (name: 'metadata' | 'ticket'): unknown => {
    const option = lockOptions[name];
    const value = typeof option === 'function' ? tidy(name, option(withRequest(context))) : option;
    ignoreFailure(value);
    withCallContext(`@WithLock() on ${target}`, () => checkOptions({ [name]: value ?? undefined }, LOCK_OPTION_RULES));
    return value;
  };
  return freezeChecked({ ...lockOptions, metadata: made('metadata'), ticket: made('ticket') } as LockOptions);
}

/** Takes the first of several values, and shortens a long text: what a client sends must not make its call fail. */
function tidy(name: string, made: unknown): unknown {
  const value: unknown = Array.isArray(made) ? made[0] : made;
  if (name !== 'metadata' || typeof value !== 'string') return value;
  return value.slice(0, MAX_METADATA_LENGTH).replace(/[\p{Cc}\p{Cs}]/gu, ' ');
}

/** Applies `onBusy` and `onBackendError` to a call that has not got its lock. Rethrows other errors. */
export function onRefused(
  method: LockedMethod,
  service: DecoratorLockService,
  context: LockKeyContext,
  error: unknown,
): CallDecision | Promise<CallDecision> {
  const { onBusy } = method.policy;
  if (error instanceof LockNotAcquiredError) {
    method.isInOutage = false;
    if (onBusy === 'throw') throw error;
    if (onBusy === 'skip') return skip(method, service, error, 'busy');
    return Promise.resolve(onBusy({ ...withRequest(context), error })).then((fallback) => ({ fallback }));
  }
  if (error instanceof LockBackendError) return onBackendError(method, service, error);
  // Methods that skip a taken lock skip a shutdown too: the timer or emitter that calls them cannot handle an error.
  if (error instanceof LockClosedError && onBusy === 'skip') return skip(method, service, error, 'closed');
  throw error;
}

function onBackendError(method: LockedMethod, service: DecoratorLockService, error: LockBackendError): CallDecision {
  const { policy, target } = method;
  if (policy.onBackendError === 'throw') throw error;
  if (policy.onBackendError === 'skip') {
    if (!method.isInOutage) lockLog.skipped(target, error);
    method.isInOutage = true;
    return skip(method, service, error, 'backend');
  }
  lockLog.unprotected(target, error);
  service.publisher?.publish('unprotected', { ...messageOf(method, error), error });
  return { lock: undefined };
}

function skip(
  method: LockedMethod,
  service: DecoratorLockService,
  error: RedisLockError,
  reason: LockSkippedMessage['reason'],
): CallDecision {
  service.publisher?.publish('skipped', { ...messageOf(method, error), reason });
  return { fallback: undefined };
}

function messageOf({ target, lockOptions }: LockedMethod, { key }: RedisLockError) {
  return { label: lockOptions.label, keys: key === undefined ? [] : [key], target };
}
