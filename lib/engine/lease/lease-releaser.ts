import type { ReleaseOutcome } from '../../interfaces/lock.interface.js';
import { MAX_UNATTENDED } from '../../redis-lock.constants.js';
import type { Cleaner, CleanupTask } from '../store/cleaner.js';
import { asStoreFailure } from '../store/deadline.js';
import { EXCLUSIVE, permitsOf } from '../store/permits.js';
import type { ReclaimRequest } from '../store/server-change.interface.js';
import { steadyNow, type Clock } from '../time/clock.js';
import { trace } from '../util/trace.js';
import { WaitGroup } from '../util/wait-group.js';
import type { HeldLease, LeaseCleanupTask, LeaseHolder } from './lease.interface.js';
import type { Lease } from './lease.js';

/** How long a failover may take. During it, the old master may confirm a release that never reaches the new one. */
const FAILOVER_WINDOW_MS = 10_000;

const MAX_RECENT_RELEASES = 1_024;

/** Every process reports this many leases to a new server. Many more would delay the reclaims of a large fleet. */
const MAX_LAST_LEASES = 64;

/** Redis remembers a key's last token for a minute. Later, a holder can get a smaller one if the clock was set back. */
const TOKEN_ORDER_MS = 50_000;

interface RecentRelease {
  readonly task: CleanupTask;
  readonly lastToken: number | undefined;
  /** When the release succeeded or failed, by `Clock.now()`. */
  readonly settledAt: number;
}

/**
 * Ends leases in Redis: by a release, by a hand-off, or after a loss. It sends a release once. If a failure, a delayed
 * command or a failover may have left the value in the key, the `Cleaner` takes over.
 */
export class LeaseReleaser {
  readonly #inFlight = new WaitGroup();
  /** The releases whose callers have continued without waiting for the reply. */
  readonly #unattended = new WaitGroup();
  /** The latest releases, kept for replay after a failover. A ring buffer: each release replaces the oldest. */
  readonly #recent: RecentRelease[] = [];
  #nextRecentIndex = 0;

  /** @param tryReclaim - see `Reclaimer.tryReclaimReleased()`. */
  constructor(
    private readonly cleaner: Cleaner,
    private readonly clock: Clock,
    private readonly tryReclaim: (lease: HeldLease) => Promise<boolean>,
  ) {}

  /**
   * Releases the lease. If the store does not confirm that, rejects with a `StoreFailure`, and the release is retried
   * in the background.
   *
   * @param keepFor How long the key stays taken, in ms.
   * @param holder The releasing holder, which is removed from the lease if it is still there.
   */
  release(lease: HeldLease, keepFor = 0, now = this.clock.now(), holder?: LeaseHolder): Promise<ReleaseOutcome> {
    const task = lease.toCleanupTask(keepFor);
    trace?.(task.key, `released, free after ${keepFor} ms: ${task.value}`);

    const released = lease.release(keepFor, now, holder).then(
      (outcome) => {
        this.#onSettled(task, lease);
        this.cleaner.removeAgainIfInDoubt(task);
        return outcome === 'stolen' ? this.#confirmStolen(lease) : outcome;
      },
      (error: unknown) => {
        this.#onSettled(task, lease);
        // If the value is a hand-off ticket, a caller with the ticket may write it back. So repeat the release later.
        if (keepFor > 0) this.cleaner.markInDoubt(task.value);
        this.cleaner.remove(task);
        throw asStoreFailure(error);
      },
    );
    this.#inFlight.add();

    if (keepFor > 0) this.#repeatAfterRenewals(lease, task, released);
    return released;
  }

  /** Releases a lease when no caller waits for the outcome. */
  releaseInBackground(lease: HeldLease, keepFor?: number): void {
    this.release(lease, keepFor).catch(() => undefined);
  }

  /** Ends the lease but leaves the key taken, so that another caller can continue the lock within `keepFor` ms. */
  handOff(lease: HeldLease, keepFor: number): void {
    lease.detach();
    // A command that got no reply may still arrive, and keep the key beyond `keepFor`. So set the expiry again later.
    this.cleaner.removeAgainIfInDoubt(lease.toCleanupTask(keepFor));
  }

  /** Cleans up after a lost lease, whose holders have been notified. */
  onLost(lease: Lease): void {
    const task = lease.toCleanupTask();

    // If the lease was lost before its deadline, some quorum servers may still have the value, so remove it. After the
    // deadline, the key expires by itself, and any remaining holder will still send a release.
    const needsRemoval = lease.holders.length === 0 || this.clock.now() < lease.validUntil;
    if (needsRemoval) this.cleaner.remove(task);
    else this.cleaner.removeAgainIfInDoubt(task);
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
   * The last exclusive lease of each key that was released lately. All holders with earlier tokens had ended by then.
   */
  lastExclusiveLeases(): Iterable<Omit<ReclaimRequest, 'ttl'>> {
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

  /**
   * Lets a caller continue before its release is confirmed. Returns `false` if too many callers have done so, and this
   * one has to wait.
   *
   * @param released Must not reject.
   */
  tryTrackInBackground(released: Promise<void>): boolean {
    if (this.#unattended.count === MAX_UNATTENDED) return false;

    void this.#unattended.track(released);
    return true;
  }

  get isIdle(): boolean {
    return this.#inFlight.count === 0;
  }

  /** Resolves when no release is in flight. The cleaner may still be retrying those that failed. */
  whenIdle(): Promise<void> {
    return this.#inFlight.wait();
  }

  async #confirmStolen(lease: HeldLease): Promise<ReleaseOutcome> {
    return (await this.tryReclaim(lease)) ? 'released' : 'stolen';
  }

  /**
   * A Cluster may redirect a renewal that is in flight, so that it arrives after the release and overwrites the expiry
   * that the release has set. The release is therefore repeated after each such renewal.
   */
  #repeatAfterRenewals(lease: HeldLease, task: LeaseCleanupTask, released: Promise<unknown>): void {
    const repeat = (): void => this.cleaner.remove(task);

    for (const renewal of lease.renewalsInFlight ?? []) {
      void renewal.then(() => {
        // Once `keepUntil` has passed, repeating the release deletes the key. In that case, wait for the original
        // release first. Otherwise the original would find no key, and report the lock as lost.
        if (steadyNow(this.clock) < task.keepUntil) repeat();
        else released.then(repeat, repeat);
      });
    }
  }

  /**
   * Records a settled release, to replay it after a failover. If it were recorded while in flight, its replay could
   * remove the key first, and the original release would report a lost lock.
   */
  #onSettled(task: CleanupTask, { lastToken }: HeldLease): void {
    this.#inFlight.done();
    this.#recent[this.#nextRecentIndex] = { task, lastToken, settledAt: this.clock.now() };
    this.#nextRecentIndex = (this.#nextRecentIndex + 1) % MAX_RECENT_RELEASES;
  }
}
