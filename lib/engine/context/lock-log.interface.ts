import { NO_MONITOR } from './lock-monitor.interface.js';
import type { LockLostError } from '../../errors/lock-lost.error.js';

/** A key on which callers keep giving up, while none of them gets it. */
export interface StuckLock {
  readonly key: string;
  readonly callers: number;
  /** Milliseconds since the first of them began to wait. */
  readonly ms: number;
  /** Whether further keys have to wait for their warning, so that they do not flood the log. */
  readonly isLastForNow: boolean;
}

/** Events that no caller awaits, for the log. */
export interface LockLog {
  /** A lock was lost while a caller held it. Called once per lock. */
  lost(error: LockLostError): void;
  /** Redis did not confirm a release, and no caller awaits it. It is repeated in the background. */
  releaseUnconfirmed(key: string, cause: unknown): void;
  /** `forceRelease()` removed a lock. */
  forceReleased(key: string): void;
  /** The app has dropped the `Lock` object that it acquired at `callSite`, so nobody can release the lock. */
  dropped(key: string, callSite: string | undefined): void;
  /** Called once, until a caller of this process gets the key again. */
  mayBeStuck(lock: StuckLock): void;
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
