import { steadyNow } from '../../../util/time/clock.js';
import { Sleeper } from '../../../util/time/sleeper.js';
import { trace } from '../../../util/trace.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import type { LeaseRecovery } from '../lease/lease-recovery.interface.js';
import type { HeldLease, Loss } from '../lease/lease.interface.js';
import type { Lease } from '../lease/lease.js';
import { lossOf, ttlUntil } from '../lease/renewal-tracker.js';
import type { KeyRegistry } from '../queue/key-registry.js';
import type { StoredLock } from '../store/lock-store.interface.js';
import { EXCLUSIVE, permitsOf } from '../store/permits.js';
import type { ServerChange } from '../store/server-change.interface.js';
import { EndedLeases } from './ended-leases.js';

/** The delay before a command is sent again, after a failure or while an outdated value blocks the key. */
const RETRY_MS = 100;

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

/** The reclaims after one change. */
interface Round {
  readonly change: ServerChange;
  /** By `steadyNow()`. */
  readonly graceEndsAt: number;
  /** The leases that the server had lost, or may have lost. */
  readonly restored: Set<Lease>;
}

/**
 * Recovers this process's leases and waiters after a reconnect, a restart or a failover. A new server begins with a
 * *grace period*, in which no new caller gets a lock, and holders *reclaim* their leases by writing them back. This
 * class owns the ended leases, and knows when grace periods end. A reclaim never moves a lease's deadline, and a holder
 * that cannot be sure loses its lock.
 *
 * The new server does not know what happened on the former one, so the processes tell it during its grace period. Each
 * one reclaims its leases, repeats its releases (see `EndedLeases`), and revokes the values that it knows were taken
 * from their holders. These commands arrive in any order. So a reclaim is retried while an outdated value blocks the
 * key, and is checked again at the end of the grace period.
 */
export class Recovery implements LeaseRecovery {
  readonly endedLeases: EndedLeases;
  /** For each lease, the latest restart or failover of its server. */
  readonly #lastChange = new WeakMap<HeldLease, ServerChange>();
  /** The changes whose grace period still lasts, oldest first. */
  readonly #inGrace = new Set<ServerChange>();
  readonly #reconnectListeners: (() => void)[] = [];
  readonly #sleeper: Sleeper;
  /** The end of the latest grace period on any server, by `steadyNow()`. */
  #latestGraceEndsAt = -Infinity;

  constructor(private readonly context: Pick<EngineContext, 'store' | 'clock' | 'cleaner' | 'log'>) {
    this.endedLeases = new EndedLeases(context.cleaner, context.clock);
    this.#sleeper = new Sleeper(context.clock);
  }

  /** From now on, recovers the registry's leases and waiters whenever the store reconnects or reaches a new server. */
  start(registry: KeyRegistry): void {
    const { store } = this.context;
    store.onReconnect?.(() => this.#onReconnect(registry));
    store.onServerChange?.((change) => void this.#onServerChange(change, registry.leases));
  }

  /** Call this once all leases have ended. A grace period that still lasts is then not reported. */
  stop(): void {
    this.#sleeper.stop();
  }

  /** Calls `listener` after each reconnect, once the commands that recover this process's locks have been sent. */
  onReconnect(listener: () => void): void {
    this.#reconnectListeners.push(listener);
  }

  graceEndsIn(key: string): number {
    return this.context.store.graceEndsIn?.(key) ?? -Infinity;
  }

  /**
   * Milliseconds until the latest grace period after a restart or a failover ends. It counts the key's server, and any
   * other server of this process. Negative after that end, and `-Infinity` if there was no such period.
   */
  latestGraceEndsIn(key: string): number {
    return Math.max(this.graceEndsIn(key), this.#latestGraceEndsAt - steadyNow(this.context.clock));
  }

  /**
   * Reads the key's holder before a force-release, to record that its lease was revoked. This process cannot rely on
   * receiving the notification of its own force-release. Call this before sending the command, and call the returned
   * function once the command has succeeded.
   */
  prepareForceRelease(key: string): () => void {
    const { store } = this.context;
    const reading = store.onServerChange === undefined ? undefined : store.inspect(key).catch(() => null);
    return () => void reading?.then((stored) => stored !== null && this.#noteForced(key, stored));
  }

  /**
   * Records a force-release. For a shared key, the revocation has no token limit: its holders reclaim with an estimated
   * token, which may exceed the key's last token, and so would escape the limit.
   */
  #noteForced(key: string, { value, lastToken }: StoredLock): void {
    this.endedLeases.noteRevoked(key, value, permitsOf(value) === EXCLUSIVE ? lastToken : undefined);
  }

  // After each reconnect

  /**
   * The new connection may lead to another server with an older copy of the data. There, released keys may be taken
   * again, held keys may be missing, and this process may not be in the queues. So the process repeats its releases,
   * renews its leases, and sends a new attempt for each key that it waits for.
   */
  #onReconnect(registry: KeyRegistry): void {
    const isInGrace = (key: string): boolean => this.graceEndsIn(key) > 0;

    for (const coordinator of registry.active) if (isInGrace(coordinator.key)) coordinator.onGrace();
    this.endedLeases.replayRecentReleases(isInGrace);
    for (const lease of registry.leases) lease.renewNow();
    registry.wakeAll();
    for (const listener of this.#reconnectListeners) listener();
  }

  // After a restart or a failover

  /** Resolves after the grace period. Never rejects. */
  async #onServerChange(change: ServerChange, leases: readonly Lease[]): Promise<void> {
    const { clock, log } = this.context;
    const { graceMs, isCertain } = change;
    const graceEndsAt = steadyNow(clock) + graceMs;
    if (graceMs > 0) this.#latestGraceEndsAt = Math.max(this.#latestGraceEndsAt, graceEndsAt);
    const held = leases.filter((lease) => change.concerns(lease.key) && lease.isHeld);

    // 1. Tell the server which leases this process still holds, and which ones it knows to have ended.
    const round = { change, graceEndsAt, restored: new Set<Lease>() };
    for (const lease of held) {
      const lastToken = change.mayReclaim ? lease.lastToken : undefined;
      lease.onServerChange(lastToken === undefined ? undefined : this.#reclaim(lease, lastToken, round));
      this.#lastChange.set(lease, change);
    }
    if (graceMs > 0) this.endedLeases.reportTo(change);

    // 2. Wait for the end of the grace period, and check the leases again. Another process may have reported something
    //    in the meantime that invalidates a reclaim.
    this.#inGrace.add(change);
    await this.#sleeper.sleep(graceMs);
    this.#inGrace.delete(change);
    const confirming = this.#confirm(change, [...round.restored]);
    const checks = await Promise.all(held.map((lease) => lease.verify()));
    await confirming;
    if (this.#sleeper.isStopped) return;

    const lost = held.filter(({ wasLost }) => wasLost).length;
    const unknown = held.filter(({ wasLost }, index) => !wasLost && checks[index] === 'no reply').length;
    log.serverChanged({ kept: held.length - lost - unknown, lost, unknown, graceMs, isCertain });
  }

  async tryReclaimReleased(lease: HeldLease): Promise<boolean> {
    const { key, value, lastToken, wasLost } = lease;
    const change = [...this.#inGrace].findLast((each) => each.concerns(key));
    const isAheadOfReclaim = change?.mayReclaim === true && this.#lastChange.get(lease) !== change;
    if (!isAheadOfReclaim || wasLost || lastToken === undefined) return false;

    const outcome = await change.reclaim({ key, value, ttl: 0, lastToken }).catch(() => undefined);
    return outcome?.status === 'restored';
  }

  /** Resolves with whether the server has the lease. Never rejects. */
  async #reclaim(lease: Lease, lastToken: number, { change, graceEndsAt, restored }: Round): Promise<boolean> {
    const { clock, cleaner } = this.context;
    const { key, value } = lease;

    while (lease.isHeld && !this.#sleeper.isStopped) {
      trace?.(key, `reclaimed as ${value}`);
      const ttl = ttlUntil(clock.now(), lease.validUntil);
      const outcome = await change.reclaim({ key, value, ttl, lastToken }).catch(() => undefined);

      // If the command failed or was resent, a copy of it may still reach Redis, and recreate the key after the
      // release. So have the cleaner remove the value.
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

  /**
   * Marks the restored leases as lost if another server was in use in between, without this process noticing. That
   * server may have granted the same keys to others.
   */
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
