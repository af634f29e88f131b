import type { LockLostError } from '../../../api/errors/lock-lost.error.js';
import type { ServerChange } from '../store/server-change.interface.js';
import { NO_MONITOR } from './lock-monitor.interface.js';

/** What became of this process's leases on a server that has restarted, or has replaced another. */
export interface ReclaimReport extends Pick<ServerChange, 'isCertain'> {
  readonly kept: number;
  readonly lost: number;
  /** How many leases the server has neither confirmed nor denied in time. Their next renewal decides. */
  readonly unknown: number;
  /** For how long this process has held back new locks, in ms. */
  readonly graceMs: number;
}

/** A lock that may be stuck: during one long hold, callers keep giving up on it, or a listener waits for it. */
export interface StuckLock {
  readonly key: string;
  /** How many callers, across all processes, have failed to get the lock during this hold. */
  readonly callers: number;
  readonly heldMs: number;
  /** The name of a listener in this process that has been waiting for long. */
  readonly listener?: string | undefined;
  /** True if this warning reaches the rate limit, so that other stuck keys are not logged for a while. */
  readonly isLastForNow: boolean;
}

/** A listener whose event has waited longer than an ordinary caller would. */
export interface LateListener {
  readonly listener: string;
  readonly key: string;
  /** How many callers of this process wait for the key. */
  readonly callers: number;
  readonly ms: number;
}

/** Logs events that happen in the background, where there is no caller to throw an error to. */
export interface LockLog {
  /** A lock was lost while a caller held it. Called once per lock. */
  lost(error: LockLostError): void;
  /** Redis did not confirm a release, and no caller receives the error. The release is retried in the background. */
  releaseUnconfirmed(key: string, cause: unknown): void;
  /** `forceRelease()` removed a lock. */
  forceReleased(key: string): void;
  /** The `Lock` acquired at `callSite` was garbage-collected without a release, so the app can never release it. */
  dropped(key: string, callSite: string | undefined): void;
  /** Callers keep timing out on a key. Called once for each hold. */
  mayBeStuck(lock: StuckLock): void;
  /** Events pile up in memory. Called at most once in ten minutes for each listener. */
  listenerIsBehind(late: LateListener): void;
  /** Redis has restarted or failed over. Called once for each such change, after its grace period. */
  serverChanged(report: ReclaimReport): void;
  /** The server forbids subscriptions. Waiting processes poll from now on. */
  wakeUpsRefused(refusal: Error): void;
  /** Subscribing failed several times. Waiting processes poll until it works. */
  wakeUpsFail(error: Error): void;
}

/** Wraps a log so that its errors cannot affect locks. A refused subscription is also reported to the `monitor`. */
export function guarded(log: LockLog, monitor = NO_MONITOR): LockLog {
  return {
    lost: (error) => ignoreErrors(() => log.lost(error)),
    releaseUnconfirmed: (key, cause) => ignoreErrors(() => log.releaseUnconfirmed(key, cause)),
    forceReleased: (key) => ignoreErrors(() => log.forceReleased(key)),
    dropped: (key, callSite) => ignoreErrors(() => log.dropped(key, callSite)),
    mayBeStuck: (lock) => ignoreErrors(() => log.mayBeStuck(lock)),
    listenerIsBehind: (late) => ignoreErrors(() => log.listenerIsBehind(late)),
    serverChanged: (report) => ignoreErrors(() => log.serverChanged(report)),
    wakeUpsRefused: (refusal) => {
      ignoreErrors(() => log.wakeUpsRefused(refusal));
      monitor.wakeUpsRefused(refusal);
    },
    wakeUpsFail: (error) => ignoreErrors(() => log.wakeUpsFail(error)),
  };
}

function ignoreErrors(write: () => void): void {
  try {
    write();
  } catch {
    // The log itself has failed, so there is nowhere to report the error.
  }
}
