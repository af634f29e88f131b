import type { CleanupTask } from '../store/cleaner.js';
import type { HeldLease } from './lease.interface.js';

/** What the rest of the engine needs from ../recovery, which keeps locks safe through a restart or a failover. */
export interface LeaseRecovery {
  /** Remembers the leases that have ended, because a server with an older copy of the data may still have them. */
  readonly endedLeases: EndedLeaseListener;

  /**
   * Milliseconds until the key's server ends its grace period after a restart or a failover. Until then, no caller gets
   * a lock there. Negative after its end, and if there was none.
   */
  graceEndsIn(key: string): number;

  /**
   * Call this if a release has found another holder's value in the key. After a restart or a failover, the release may
   * have reached the new server before the lease was reclaimed. The other value may then be stale data, and not a sign
   * of a lost lock. A reclaim finds out which it is. Resolves with `true` if the server knows of no later holder. Never
   * rejects.
   */
  tryReclaimReleased(lease: HeldLease): Promise<boolean>;
}

export interface EndedLeaseListener {
  /**
   * Call this once a release has succeeded or failed. If it were recorded while in flight, its replay could remove the
   * key first, and the original release would report a lost lock.
   */
  noteReleased(task: CleanupTask, lastToken: number | undefined): void;

  /**
   * Records that the key was force-released, or that its ticket was used. A holder that was cut off may not know that.
   *
   * @param stored - what the key held.
   * @param lastToken - see `Revocation`. Default: no limit.
   */
  noteRevoked(key: string, stored: string, lastToken?: number): void;
}
