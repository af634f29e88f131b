import { RedisLockError, type RedisLockErrorInit } from './redis-lock.error.js';

/**
 * Why a lock was lost:
 *
 * - `expired`: its lease ended.
 * - `stolen`: another owner holds it.
 * - `forced`: an operator released it.
 * - `unreachable`: Redis did not renew it in time: it could not be reached, or rejected the command.
 * - `maxHold`: it was held for as long as `maxHold` allows.
 * - `shutdown`: the app shut down, and `shutdownGrace` has elapsed.
 *
 * @publicApi
 */
export type LockLostReason = 'expired' | 'stolen' | 'forced' | 'unreachable' | 'maxHold' | 'shutdown';

const EXPLANATION: Record<LockLostReason, string> = {
  expired: 'its lease ended before it was renewed or released',
  stolen: 'another owner holds it now',
  forced: 'it was released by force',
  unreachable: 'Redis did not renew it in time',
  maxHold: 'it was held for as long as maxHold allows',
  shutdown: 'the application shut down, and shutdownGrace expired',
};

/** Explanations that are more precise than the reason. */
const DETAILS = {
  gone:
    'its lease ended early: the key is gone from Redis. ' +
    'It was deleted or evicted, or Redis restarted or failed over without its data',
  'not renewed': 'its lease ended after ttl, because renew is false',
  dropped: 'its lease ended after your code had dropped its Lock object without releasing it',
  'stood still':
    'its lease ended before it could be renewed: ' +
    'the event loop was blocked for too long, the machine was suspended, or its clock was set forward',
  'unreachable or stood still':
    'Redis could not be reached in time to renew it, or its reply was read too late: ' +
    'the event loop was blocked, the machine was suspended, or its clock was set forward',
  released: 'its lease ended when the holder released it',
} as const;

/** Selects a more precise explanation than that of the reason. */
export type LossDetail = keyof typeof DETAILS;

/** The fields of a `LockLostError`. */
export interface LockLostInit extends RedisLockErrorInit {
  readonly key: string;
  readonly reason: LockLostReason;
  /** Makes the message more precise. */
  readonly detail?: LossDetail | undefined;
  /**
   * Why Redis did not renew the lock, the limit that was reached, or what a shutdown has cut off. It is appended to the
   * message.
   */
  readonly failure?: string | undefined;
}

/**
 * The lock was lost: another caller may hold it now. `lock.signal` aborts with this error, and `extend()` and
 * `assertLocked()` throw it. So does the commit of a transaction that has run under the lock.
 *
 * @publicApi
 */
export class LockLostError extends RedisLockError {
  static override readonly code = 'LOCK_LOST';

  readonly code = LockLostError.code;

  /** Why the lock was lost. */
  readonly reason: LockLostReason;

  /** For tests and other lock implementations. */
  constructor({ reason, detail, failure, ...init }: LockLostInit) {
    const why = detail === undefined ? EXPLANATION[reason] : DETAILS[detail];
    const suffix = failure === undefined ? '' : ` (${failure})`;
    super('LockLostError', LockLostError.code, `Lock "${init.key}" was lost: ${why}${suffix}.`, init);
    this.reason = reason;
    if (reason === 'maxHold' || reason === 'shutdown' || detail === 'not renewed') plannedEnds.add(this);
  }
}

const plannedEnds = new WeakSet<LockLostError>();

/** True if the app itself has asked for the lock to end: with `maxHold`, with `renew: false`, or by shutting down. */
export function isPlannedEnd(loss: LockLostError): boolean {
  return plannedEnds.has(loss);
}
