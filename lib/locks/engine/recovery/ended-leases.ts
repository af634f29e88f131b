import type { Clock } from '../../../util/time/clock.js';
import type { EndedLeaseListener } from '../lease/lease-recovery.interface.js';
import { holderValuesOf } from '../lease/value-generator.js';
import type { Cleaner, CleanupTask } from '../store/cleaner.js';
import { EXCLUSIVE, permitsOf } from '../store/permits.js';
import type { ReclaimRequest, Revocation, ServerChange } from '../store/server-change.interface.js';

/** How long a failover may take. During it, the old master may confirm a release that never reaches the new one. */
const FAILOVER_WINDOW_MS = 10_000;

const MAX_RECENT_RELEASES = 1_024;
const MAX_REVOKED = 1_024;

/**
 * The most released leases that a process reports to a new server. Every process does so, and many more would delay the
 * reclaims of a large fleet.
 */
const MAX_LAST_LEASES = 64;

/**
 * Older releases are not reported, because their fencing tokens no longer prove an order. Redis remembers a key's last
 * token for a minute. After that, a later holder can get a smaller token if the server's clock was set back.
 */
const TOKEN_ORDER_MS = 50_000;

interface RecentRelease {
  readonly task: CleanupTask;
  readonly lastToken: number | undefined;
  /** When the release succeeded or failed, by `Clock.now()`. */
  readonly settledAt: number;
}

/**
 * The latest leases that this process knows to have ended: its own releases, and the values that were taken from their
 * holders. A server with an older copy of the data may still have them, or may let their holders reclaim them.
 */
export class EndedLeases implements EndedLeaseListener {
  /** The latest releases. A ring buffer: each release replaces the oldest. */
  readonly #recent: RecentRelease[] = [];
  #nextRecentIndex = 0;
  /** The latest values that were taken from their holders, oldest first. One value may have been in several keys. */
  readonly #revoked = new Map<string, Revocation>();

  constructor(
    private readonly cleaner: Cleaner,
    private readonly clock: Clock,
  ) {}

  noteReleased(task: CleanupTask, lastToken: number | undefined): void {
    this.#recent[this.#nextRecentIndex] = { task, lastToken, settledAt: this.clock.now() };
    this.#nextRecentIndex = (this.#nextRecentIndex + 1) % MAX_RECENT_RELEASES;
  }

  noteRevoked(key: string, stored: string, lastToken = Number.MAX_SAFE_INTEGER): void {
    for (const value of holderValuesOf(stored)) this.#revoked.set(`${key}\n${value}`, { key, value, lastToken });

    for (const oldest of this.#revoked.keys()) {
      if (this.#revoked.size <= MAX_REVOKED) break;
      this.#revoked.delete(oldest);
    }
  }

  /**
   * After a failover, the new master may have an older copy of the data, in which released keys are still taken.
   * Sending the recent releases again is safe, because no value is ever used twice.
   *
   * @param isInGrace - whether the key's server is known to have changed. It may then have any lease that has not
   *   expired, which would keep the key's present holder from reclaiming it.
   */
  replayRecentReleases(isInGrace: (key: string) => boolean): void {
    const now = this.clock.now();
    for (const { task, settledAt } of this.#recent) {
      const windowMs = Math.max(FAILOVER_WINDOW_MS, isInGrace(task.key) ? task.ttl : 0);
      if (now - settledAt < windowMs) this.cleaner.remove({ ...task, ttl: FAILOVER_WINDOW_MS });
    }
  }

  /**
   * Reports the ended leases to a new server. That keeps a former holder from reclaiming a lock that was revoked, or
   * that a caller in this process has held since.
   */
  reportTo(change: ServerChange): void {
    for (const revocation of this.#revoked.values()) {
      if (change.concerns(revocation.key)) change.revoke(revocation).catch(() => undefined);
    }
    for (const released of this.#lastExclusiveLeases()) {
      if (change.concerns(released.key)) change.reclaim({ ...released, ttl: 0 }).catch(() => undefined);
    }
  }

  /**
   * The last exclusive lease of each key that was released lately. All holders with earlier tokens had ended by then.
   */
  #lastExclusiveLeases(): Iterable<Omit<ReclaimRequest, 'ttl'>> {
    const since = this.clock.now() - TOKEN_ORDER_MS;
    const newestFirst = this.#recent.toSorted((one, other) => other.settledAt - one.settledAt);

    const byKey = new Map<string, Omit<ReclaimRequest, 'ttl'>>();
    for (const { task, lastToken, settledAt } of newestFirst) {
      if (settledAt < since || byKey.size === MAX_LAST_LEASES) break;

      const { key, value } = task;
      const isExclusive = lastToken !== undefined && permitsOf(value) === EXCLUSIVE;
      if (isExclusive && !byKey.has(key)) byKey.set(key, { key, value, lastToken });
    }
    return byKey.values();
  }
}
