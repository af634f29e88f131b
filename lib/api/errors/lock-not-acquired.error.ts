import { printable } from './print-value.js';
import { RedisLockError, type RedisLockErrorInit } from './redis-lock.error.js';

/** The fields of a `LockNotAcquiredError`. */
export interface LockNotAcquiredInit extends RedisLockErrorInit {
  /** Milliseconds that the caller waited. */
  readonly waitedMs: number;
  /** Milliseconds after which a retry may succeed; `undefined` if that is unknown. */
  readonly retryAfterMs: number | undefined;
  /** Milliseconds until the holder's lease ends; `Infinity` if the key has no expiry. */
  readonly leaseMs?: number | undefined;
  /** Describes an event-loop stall, during which the lock may have been free. It is appended to the message. */
  readonly block?: string | undefined;
  /** True if the lock's holder is in this process, and got the lock from `acquire()` or `tryAcquire()`. */
  readonly hasManualHolder?: boolean | undefined;
}

const MANUAL_HOLDER =
  'Its holder is in this process, and got it from acquire() or tryAcquire(). If that code awaits this call, ' +
  "release the lock first, or hold it with withLock() and pass reentry: 'share' here.";

const NO_EXPIRY =
  ' Its key has no expiry: another program locked it without one, or it is not a lock. Check it with inspect().';

/**
 * Others held the lock until `wait` elapsed, or the caller's transaction was the victim of a deadlock. This is
 * contention, not a fault: Redis has replied.
 *
 * @publicApi
 */
export class LockNotAcquiredError extends RedisLockError {
  static override readonly code = 'LOCK_NOT_ACQUIRED';

  readonly code = LockNotAcquiredError.code;

  /** Milliseconds that the caller waited. */
  readonly waitedMs: number;

  /**
   * Milliseconds after which a retry may succeed: how long callers in this process recently held the key while others
   * waited, but at most the holder's remaining lease. `undefined` if this process has no such hold times. `Infinity` if
   * the key has no expiry.
   */
  readonly retryAfterMs: number | undefined;

  /** For tests and other lock implementations. */
  constructor({ waitedMs, retryAfterMs, leaseMs, block, hasManualHolder, ...init }: LockNotAcquiredInit) {
    const hint = leaseMs === Infinity ? NO_EXPIRY : '';
    const doubt = block === undefined ? '' : ` It may have been free while ${block}.`;
    const holder = hasManualHolder === true ? ` ${MANUAL_HOLDER}` : '';
    const message = `Lock "${String(init.key)}" is already held (waited ${waitedMs} ms).${hint}${doubt}${holder}`;
    super('LockNotAcquiredError', LockNotAcquiredError.code, message, init);
    this.waitedMs = waitedMs;
    this.retryAfterMs = retryAfterMs;
  }
}

/** Appends the hint that `hasManualHolder` would add to an existing `LockNotAcquiredError`. Ignores other errors. */
export function explainManualHolder(error: unknown): void {
  if (error instanceof LockNotAcquiredError) explainRefusal(error, MANUAL_HOLDER);
}

/** Appends sentences to the error's message, for example to explain why a lock was refused. */
export function explainRefusal(error: RedisLockError, sentences: string): void {
  replaceMessage(error, `${error.message} ${sentences}`);
}

/** Replaces the error's message, including the copy in its stack trace. */
export function replaceMessage(error: RedisLockError, text: string): void {
  const message = printable(text);
  const stack = error.stack?.replace(error.message, () => message);
  Object.assign(error, { message, stack });
}
