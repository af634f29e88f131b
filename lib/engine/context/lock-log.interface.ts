import { NO_MONITOR } from './lock-monitor.interface.js';
import type { LockLostError } from '../../errors/lock-lost.error.js';

/** Events that no caller awaits, for the log. */
export interface LockLog {
  /** A lock was lost while a caller held it. Called once per lock. */
  lost(error: LockLostError): void;
  /** Redis did not confirm a release, and no caller awaits it. It is repeated in the background. */
  releaseUnconfirmed(key: string, cause: unknown): void;
  /** `forceRelease()` removed a lock. */
  forceReleased(key: string): void;
  /** The app has dropped the `Lock` object, so nobody can release the lock. `place`: where it was acquired. */
  dropped(key: string, place: string | undefined): void;
  /** The server forbids subscriptions. Waiting processes poll from now on. */
  wakeUpsRefused(refusal: Error): void;
  /** Subscribing failed several times. Waiting processes poll until it works. */
  wakeUpsFail(error: Error): void;
}

/**
 * Catches errors of the log, so that they do not affect locks. `monitor` also hears that subscriptions are forbidden.
 */
export function guarded(log: LockLog, monitor = NO_MONITOR): LockLog {
  return {
    lost: (error) => attempt(() => log.lost(error)),
    releaseUnconfirmed: (key, cause) => attempt(() => log.releaseUnconfirmed(key, cause)),
    forceReleased: (key) => attempt(() => log.forceReleased(key)),
    dropped: (key, place) => attempt(() => log.dropped(key, place)),
    wakeUpsRefused: (refusal) => {
      attempt(() => log.wakeUpsRefused(refusal));
      monitor.wakeUpsRefused(refusal);
    },
    wakeUpsFail: (error) => attempt(() => log.wakeUpsFail(error)),
  };
}

function attempt(tell: () => void): void {
  try {
    tell();
  } catch {
    // The log itself has failed, so there is no place to report it.
  }
}
