import { LockBackendError } from '../../../api/errors/lock-backend.error.js';
import { LockNotAcquiredError } from '../../../api/errors/lock-not-acquired.error.js';
import { describeStall, notableStall } from '../../../util/time/stopwatch.js';
import { backendError, BlockFailure, type StoreFailure } from '../store/store-failure.js';

/** Why the last attempt did not get the key. */
export type WaitReason =
  | { readonly kind: 'none'; readonly until?: undefined }
  | {
      readonly kind: 'taken';
      /** When the holder's lease ends, by `Clock.now()`: `Infinity` without an expiry, `undefined` if unknown. */
      readonly until: number | undefined;
    }
  /** The servers of a quorum disagree, and no holder is known. */
  | { readonly kind: 'tie'; readonly until?: undefined }
  | {
      readonly kind: 'failure';
      readonly failure: StoreFailure;
      /** When the store began to fail, by `steadyNow()`. */
      readonly since: number;
      readonly until?: undefined;
    };

export const NO_REASON: WaitReason = { kind: 'none' };

/** The key is taken, and it is not known for how long. */
export const TAKEN: WaitReason = { kind: 'taken', until: undefined };

export const TIE: WaitReason = { kind: 'tie' };

interface FailedWait {
  readonly key: string;
  readonly waitedMs: number;
  /** How much of `waitedMs` is known to have been lost to event-loop stalls. */
  readonly blockedMs: number;
  /** True if the `wait` would not have run out without the event-loop stalls. */
  readonly endedByStall: boolean;
  /** The current time, by `Clock.now()`. */
  readonly now: number;
  /** The average time for which recent callers held the key, in ms, if known. */
  readonly typicalHold: number | undefined;
  readonly hasManualHolder: boolean;
}

/**
 * The error for a caller that did not get the key: `LockNotAcquiredError` (HTTP 409) if it is taken, `LockBackendError`
 * (HTTP 503) if the store did not reply, or could not decide.
 */
export function errorFor(reason: WaitReason, wait: FailedWait): LockNotAcquiredError | LockBackendError {
  const { key, waitedMs, blockedMs, now, typicalHold, hasManualHolder } = wait;
  const block = notableStall(blockedMs);

  if (reason.kind === 'taken') {
    const left = Math.round((reason.until ?? now) - now);
    // If the last known expiry has passed, the lease was renewed or has a new holder, so its time left is unknown.
    const leaseMs = left > 0 ? left : undefined;
    const holdMs = typicalHold === undefined ? undefined : Math.round(Math.min(typicalHold, leaseMs ?? Infinity));
    const retryAfterMs = left === Infinity ? Infinity : holdMs;
    return new LockNotAcquiredError({ key, waitedMs, leaseMs, retryAfterMs, block, hasManualHolder });
  }

  const action = `Could not acquire lock "${key}" within ${waitedMs} ms`;
  if (reason.kind === 'none' && blockedMs > 0 && wait.endedByStall) {
    return backendError(action, new BlockFailure(describeStall(blockedMs)), key);
  }

  const summary = block === undefined ? action : `${action}, while ${block}`;
  if (reason.kind === 'failure') return backendError(summary, reason.failure, key);
  if (reason.kind === 'tie') {
    const why = 'the quorum servers granted it to different callers, and none of them got a majority';
    return new LockBackendError(`${summary}: ${why}. Try again, or pass a longer "wait".`, { key });
  }
  return new LockBackendError(`${summary}: Redis has not replied yet.`, { key });
}
