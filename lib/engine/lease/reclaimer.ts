import type { Cleaner } from '../store/cleaner.js';
import type { Revocation, ServerChange } from '../store/server-change.interface.js';
import { steadyNow, type Clock } from '../time/clock.js';
import { Sleeper } from '../time/sleeper.js';
import { trace } from '../util/trace.js';
import type { LeaseReleaser } from './lease-releaser.js';
import type { HeldLease, Loss } from './lease.interface.js';
import type { Lease } from './lease.js';
import { lossOf, ttlUntil } from './renewal-tracker.js';
import { holderValuesOf } from './value-generator.js';

/** The delay before a command is sent again, after a failure or while an outdated value blocks the key. */
const RETRY_MS = 100;

const MAX_REVOKED = 1_024;

const LOSSES = {
  blocked: lossOf('stolen'),
  stolen: lossOf('stolen'),
  expired: lossOf('expired'),
  forced: { reason: 'forced' },
} as const;

const MISSED_SERVER: Loss = {
  reason: 'expired',
  detail: 'gone',
  failure: 'Redis has restarted or failed over more than once while this process could not reach it',
};

/** What became of this process's leases on a server that has restarted, or has replaced another. */
export interface ReclaimReport extends Pick<ServerChange, 'isCertain'> {
  readonly kept: number;
  readonly lost: number;
  /** For how long this process has held back new locks, in ms. */
  readonly graceMs: number;
}

/** The reclaims after one change. */
interface Round {
  readonly change: ServerChange;
  /** By `steadyNow()`. */
  readonly graceEndsAt: number;
  /** The leases that the server had lost, or may have lost. */
  readonly restored: Set<Lease>;
}

interface ReclaimerInit {
  readonly clock: Clock;
  readonly cleaner: Pick<Cleaner, 'markInDoubt'>;
  readonly releaser: Pick<LeaseReleaser, 'lastExclusiveLeases'>;
  readonly onReport: (report: ReclaimReport) => void;
}

/**
 * Keeps this process's leases through a restart or a failover that has lost them. A reclaim never moves a lease's
 * deadline, and a holder that cannot be sure loses its lock.
 *
 * The new server does not know what happened on the former one, so the processes tell it during its grace period. Each
 * one reclaims its leases, repeats its releases (see `LeaseReleaser`), and revokes the values that it knows were taken
 * from their holders. These commands arrive in any order. So a reclaim is retried while an outdated value blocks the
 * key, and is checked again at the end of the grace period.
 */
export class Reclaimer {
  /** The latest values that were taken from their holders, oldest first. One value may have been in several keys. */
  readonly #revoked = new Map<string, Revocation>();
  /** The change that has last concerned each lease. */
  readonly #lastChange = new WeakMap<HeldLease, ServerChange>();
  /** The changes whose grace period still lasts, oldest first. */
  readonly #inGrace = new Set<ServerChange>();
  readonly #sleeper: Sleeper;

  constructor(private readonly init: ReclaimerInit) {
    this.#sleeper = new Sleeper(init.clock);
  }

  /** Call this once all leases have ended. A grace period that still lasts is then not reported. */
  stop(): void {
    this.#sleeper.stop();
  }

  /**
   * Records that the key was force-released, or that its ticket was used. A holder that was cut off may not know that.
   *
   * @param stored - what the key held.
   * @param lastToken - see `Revocation`. Default: no limit.
   */
  noteRevoked(key: string, stored: string, lastToken = Number.MAX_SAFE_INTEGER): void {
    for (const value of holderValuesOf(stored)) this.#revoked.set(`${key}\n${value}`, { key, value, lastToken });

    for (const oldest of this.#revoked.keys()) {
      if (this.#revoked.size <= MAX_REVOKED) break;
      this.#revoked.delete(oldest);
    }
  }

  /** Resolves after the grace period. Never rejects. */
  async onServerChange(change: ServerChange, leases: readonly Lease[]): Promise<void> {
    const { graceMs, isCertain } = change;
    const graceEndsAt = steadyNow(this.init.clock) + graceMs;
    const held = leases.filter((lease) => change.concerns(lease.key) && lease.isHeld);

    // 1. Tell the server which leases this process still holds, and which ones it knows to have ended.
    const round = { change, graceEndsAt, restored: new Set<Lease>() };
    for (const lease of held) {
      const lastToken = change.mayReclaim ? lease.lastToken : undefined;
      lease.onServerChange(lastToken === undefined ? undefined : this.#reclaim(lease, lastToken, round));
      this.#lastChange.set(lease, change);
    }
    if (graceMs > 0) this.#reportEndedLeases(change);

    // 2. By the end of the grace period, another process may have contradicted a reclaim.
    this.#inGrace.add(change);
    await this.#sleeper.sleep(graceMs);
    this.#inGrace.delete(change);
    await Promise.all([this.#confirm(change, [...round.restored]), ...held.map((lease) => lease.verify())]);

    const lost = held.filter(({ wasLost }) => wasLost).length;
    if (!this.#sleeper.isStopped) this.init.onReport({ kept: held.length - lost, lost, graceMs, isCertain });
  }

  /**
   * Call this if a release has found another value in the key. If the release has reached a new server before the lease
   * could be reclaimed, that value may be outdated, and only a reclaim can tell. Resolves with `true` if the server
   * knows of no later holder. Never rejects.
   */
  async tryReclaimReleased(lease: HeldLease): Promise<boolean> {
    const { key, value, lastToken, wasLost } = lease;
    const change = [...this.#inGrace].findLast((each) => each.concerns(key));
    const isAheadOfReclaim = change?.mayReclaim === true && this.#lastChange.get(lease) !== change;
    if (!isAheadOfReclaim || wasLost || lastToken === undefined) return false;

    const outcome = await change.reclaim({ key, value, ttl: 0, lastToken }).catch(() => undefined);
    return outcome?.status === 'restored';
  }

  /** Keeps holders from reclaiming a lock that was taken from them, or that a caller of this process has had since. */
  #reportEndedLeases(change: ServerChange): void {
    for (const revocation of this.#revoked.values()) {
      if (change.concerns(revocation.key)) change.revoke(revocation).catch(() => undefined);
    }
    for (const released of this.init.releaser.lastExclusiveLeases()) {
      if (change.concerns(released.key)) change.reclaim({ ...released, ttl: 0 }).catch(() => undefined);
    }
  }

  /** Resolves with whether the server has the lease. Never rejects. */
  async #reclaim(lease: Lease, lastToken: number, { change, graceEndsAt, restored }: Round): Promise<boolean> {
    const { clock, cleaner } = this.init;
    const { key, value } = lease;

    while (lease.isHeld && !this.#sleeper.isStopped) {
      trace?.(key, `reclaimed as ${value}`);
      const ttl = ttlUntil(clock.now(), lease.validUntil);
      const outcome = await change.reclaim({ key, value, ttl, lastToken }).catch(() => undefined);

      // Unlike a renewal, this command can create the key. So a late copy must not outlast the release.
      const isInDoubt = outcome === undefined || outcome.isResent;
      if (isInDoubt) cleaner.markInDoubt(value);
      if (isInDoubt || outcome.status === 'restored') restored.add(lease);

      const status = outcome?.status;
      if (status === 'present' || status === 'restored') return true;

      const mayRetry = (status === undefined || status === 'blocked') && steadyNow(clock) + RETRY_MS < graceEndsAt;
      if (!mayRetry) {
        // If Redis has not replied, the next renewal decides.
        if (status !== undefined) lease.markLost(LOSSES[status]);
        break;
      }
      await this.#sleeper.sleep(RETRY_MS);
    }
    return false;
  }

  /** Marks the restored leases as lost if this process has missed a server, which may have granted their keys. */
  async #confirm(change: ServerChange, restored: readonly Lease[]): Promise<void> {
    const isOpen = (lease: Lease): boolean => lease.isHeld && this.#lastChange.get(lease) === change;

    for (let open = restored.find(isOpen); open !== undefined; open = restored.find(isOpen)) {
      const isConfirmed = await change.confirmReclaims(open.key).catch(() => undefined);
      if (isConfirmed === false) for (const lease of restored.filter(isOpen)) lease.markLost(MISSED_SERVER);
      if (isConfirmed !== undefined || this.#sleeper.isStopped) return;

      await this.#sleeper.sleep(RETRY_MS);
    }
  }
}
