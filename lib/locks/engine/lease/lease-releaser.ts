import { MAX_UNATTENDED } from '../../../api/constants.js';
import type { ReleaseOutcome } from '../../../api/interfaces/lock.interface.js';
import { steadyNow, type Clock } from '../../../util/time/clock.js';
import { trace } from '../../../util/trace.js';
import { WaitGroup } from '../../../util/wait-group.js';
import type { Cleaner } from '../store/cleaner.js';
import { asStoreFailure } from '../store/deadline.js';
import type { LeaseRecovery } from './lease-recovery.interface.js';
import type { HeldLease, LeaseCleanupTask, LeaseHolder } from './lease.interface.js';
import type { Lease } from './lease.js';

/**
 * Ends leases in Redis: by a release, by a hand-off, or after a loss. It sends a release once. If a failure or a
 * delayed command may have left the value in the key, the `Cleaner` takes over.
 */
export class LeaseReleaser {
  readonly #inFlight = new WaitGroup();
  /** The releases whose callers have continued without waiting for the reply. */
  readonly #unattended = new WaitGroup();

  constructor(
    private readonly cleaner: Cleaner,
    private readonly clock: Clock,
    private readonly recovery: LeaseRecovery,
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
        this.#inFlight.done();
        this.recovery.endedLeases.noteReleased(task, lease.lastToken);
        this.cleaner.removeAgainIfInDoubt(task);
        return outcome === 'stolen' ? this.#confirmStolen(lease) : outcome;
      },
      (error: unknown) => {
        this.#inFlight.done();
        this.recovery.endedLeases.noteReleased(task, lease.lastToken);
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
    return (await this.recovery.tryReclaimReleased(lease)) ? 'released' : 'stolen';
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
}
