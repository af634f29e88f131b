import type { ReleaseOutcome } from '../../interfaces/lock.interface.js';
import { MAX_UNATTENDED } from '../../redis-lock.constants.js';
import type { Cleaner, CleanupTask } from '../store/cleaner.js';
import { asStoreFailure } from '../store/deadline.js';
import { steadyNow, type Clock } from '../time/clock.js';
import { trace } from '../util/trace.js';
import { WaitGroup } from '../util/wait-group.js';
import type { HeldLease, LeaseHolder } from './lease.interface.js';
import type { Lease } from './lease.js';

/** How long a failover may take. Until then, the old master may confirm a release that never reaches the new one. */
const UNDONE_MS = 10_000;

/** How many releases are remembered. */
const REMEMBERED = 1_024;

/** Ends leases in Redis. The cleaner retries what Redis does not confirm. */
export class LeaseReleaser {
  readonly releases = new WaitGroup();
  /** The last releases, with their times on the monotonic clock. The oldest one is replaced by the next. */
  readonly #last: { readonly task: CleanupTask; readonly at: number }[] = [];
  #count = -1;
  readonly #unattended = new WaitGroup();

  constructor(
    private readonly cleaner: Cleaner,
    private readonly clock: Clock,
  ) {}

  /**
   * Releases the lease. Its key stays taken for `keepFor` milliseconds. Rejects with a `StoreFailure` if the store did
   * not confirm it. Then it is repeated in the background. `holder`: the caller that leaves.
   */
  release(lease: HeldLease, keepFor = 0, now = this.clock.now(), holder?: LeaseHolder): Promise<ReleaseOutcome> {
    const task = lease.toCleanupTask(keepFor);
    const { key, value } = task;
    trace?.(key, `released, free after ${keepFor} ms: ${value}`);
    const again = (): void => this.cleaner.remove(task);
    // A Cluster may redirect renewals that are under way. They would then change the time of the key. When that is over,
    // the release has to come first, because it would not find the value.
    const repeat = (): unknown => (steadyNow(this.clock) < task.keepUntil ? again() : released.then(again, again));
    if (keepFor > 0) for (const reply of lease.renewals ?? []) void reply.then(repeat);
    // Not earlier: if a release is repeated before its own command, that command does not find the value.
    const onEnd = (): void => {
      this.releases.done();
      this.#last[(this.#count += 1) % REMEMBERED] = { task, at: this.clock.now() };
    };
    const released = lease.release(keepFor, now, holder).then(
      (outcome) => {
        onEnd();
        this.cleaner.removeAgainIfInDoubt(task);
        return outcome;
      },
      (error: unknown) => {
        onEnd();
        // If the key stays taken, its value may be that of a ticket, and the caller with the ticket may put it back.
        if (keepFor > 0) this.cleaner.markInDoubt(value);
        this.cleaner.remove(task);
        throw asStoreFailure(error);
      },
    );
    this.releases.add();
    return released;
  }

  /** Releases a lease for which no caller waits. */
  releaseInBackground(lease: HeldLease, keepFor?: number): void {
    this.release(lease, keepFor).catch(() => undefined);
  }

  /** Leaves the key to the caller with the ticket, for `keepFor` milliseconds. */
  handOff(lease: HeldLease, keepFor: number): void {
    lease.detach();
    // A late command could make the lease longer.
    this.cleaner.removeAgainIfInDoubt(lease.toCleanupTask(keepFor));
  }

  /** To be called when a lease is lost, and its holders know it. */
  onLost(lease: Lease): void {
    const { holders, validUntil } = lease;
    const task = lease.toCleanupTask();
    // Some servers of a quorum may still have it. At its deadline, it ends by itself.
    if (holders.length === 0 || this.clock.now() < validUntil) this.cleaner.remove(task);
    else this.cleaner.removeAgainIfInDoubt(task);
  }

  /**
   * Repeats the last releases. After a failover, the new master may have an older copy of the data, in which released
   * keys are still taken. This is safe, because no value is ever used again.
   */
  replayRecentReleases(): void {
    const since = this.clock.now() - UNDONE_MS;
    for (const { task, at } of this.#last) if (at > since) this.cleaner.remove({ ...task, ttl: UNDONE_MS });
  }

  /**
   * Whether the caller of a release may continue before `ended`, which never rejects. Returns `false` if too many have
   * done so.
   */
  tryTrackInBackground(ended: Promise<void>): boolean {
    if (this.#unattended.count === MAX_UNATTENDED) return false;
    void this.#unattended.track(ended);
    return true;
  }
}
