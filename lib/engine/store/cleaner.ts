import type { ReleaseOutcome } from '../../interfaces/lock.interface.js';
import { MAX_UNATTENDED } from '../../redis-lock.constants.js';
import type { LockStore } from './lock-store.interface.js';
import { steadyNow, type Clock } from '../time/clock.js';
import { asStoreFailure } from './deadline.js';
import { trace } from '../util/trace.js';
import { WaitGroup } from '../util/wait-group.js';
import type { HeldLease, LeaseHolder } from '../lease/lease.interface.js';

const RETRY_MS = 50;
const RETRY_CAP_MS = 1_000;

/**
 * A removal is given up after this many times the `ttl`. A client may hold a command back beyond the end of the lease.
 */
const GIVE_UP_FACTOR = 2;

/**
 * When to look again for a value whose command may still be under way on a lost connection: milliseconds after the
 * previous time.
 */
const REVISITS_MS = [1_000, 4_000];

/** How many values are removed at a time. Any others stay until their leases end. */
const MAX_REMOVALS = 10_000;

/** How long a failover may take. Until then, the old master may confirm a release that never reaches the new one. */
const UNDONE_MS = 10_000;

/** How many releases are remembered. */
const REMEMBERED = 1_024;

/** What Redis may have of this process although no caller wants it. */
export interface CleanupTask {
  readonly key: string;
  /** The value that may be in the key. */
  readonly value: string;
  readonly ttl: number;
  /** Until when the key stays taken, without jumps of the clock. Default: 0, no longer. */
  readonly keepUntil?: number;
  /** The value of a ticket, which the key gets back instead, and by how many ms the lease lasts longer than the ticket. */
  readonly ticketToRestore?: { readonly value: string; readonly excess: number } | undefined;
  /** Whether the process may be in the queue of the key. Default: `false`. */
  readonly isQueued?: boolean;
}

/**
 * Sees to it that nothing stays in Redis that no caller wants. Each removal is repeated until the store confirms it, or
 * until the lease must have ended. It compares the value before it changes the key, so repeating it is safe.
 */
export class Cleaner {
  /** Values that may still get into their keys, by a command without an answer. */
  readonly #inDoubt = new Set<string>();
  /** What is left to remove. It stays under way while the store does not answer. */
  readonly removals = new WaitGroup();
  readonly releases = new WaitGroup();
  /** The last releases, with their times on the monotonic clock. The oldest one is replaced by the next. */
  readonly #last: { readonly task: CleanupTask; readonly at: number }[] = [];
  #count = -1;
  readonly #unattended = new WaitGroup();
  #isStopped = false;

  constructor(
    private readonly store: LockStore,
    private readonly clock: Clock,
  ) {}

  /** Notes that a command may still put the value into its key. */
  markInDoubt(value: string): void {
    if (this.#inDoubt.size < MAX_REMOVALS) this.#inDoubt.add(value);
  }

  isInDoubt(value: string): boolean {
    return this.#inDoubt.has(value);
  }

  /**
   * Releases the lease. Its key stays taken for `keepFor` milliseconds. Rejects with a `StoreFailure` if the store did
   * not confirm it. Then it is repeated in the background. `holder`: the caller that leaves.
   */
  release(lease: HeldLease, keepFor = 0, now = this.clock.now(), holder?: LeaseHolder): Promise<ReleaseOutcome> {
    const { key, value, longestTtl: ttl } = lease;
    const task = { key, value, ttl, keepUntil: keepFor === 0 ? 0 : steadyNow(this.clock) + keepFor };
    trace?.(key, `released, free after ${keepFor} ms: ${value}`);
    const again = (): void => this.remove(task);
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
        if (this.#inDoubt.has(value)) this.#revisit(task);
        return outcome;
      },
      (error: unknown) => {
        onEnd();
        // If the key stays taken, its value may be that of a ticket, and the caller with the ticket may put it back.
        if (keepFor > 0) this.markInDoubt(value);
        this.remove(task);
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
    const { key, value, longestTtl: ttl } = lease;
    lease.detach();
    // A late command could make the lease longer.
    if (this.#inDoubt.has(value)) this.#revisit({ key, value, ttl, keepUntil: steadyNow(this.clock) + keepFor });
  }

  /** To be called when a lease is lost, and its holders know it. */
  onLost(lease: HeldLease): void {
    const { key, value, longestTtl: ttl, holders, validUntil } = lease;
    const task = { key, value, ttl, keepUntil: steadyNow(this.clock) + keepFor(lease) };
    // Some servers of a quorum may still have it. At its deadline, it ends by itself.
    if (holders.length === 0 || this.clock.now() < validUntil) this.remove(task);
    else if (this.#inDoubt.has(value)) this.#revisit(task);
  }

  /** Removes it now, or as soon as the store answers again. */
  remove(task: CleanupTask): void {
    if (this.removals.count >= MAX_REMOVALS) return void this.#inDoubt.delete(task.value);
    void this.removals.track(this.#remove(task)).then(() => {
      if (this.#inDoubt.has(task.value)) this.#revisit(task);
    });
  }

  /**
   * Repeats the last releases. After a failover, the new master may have an older copy of the data, in which released
   * keys are still taken. This is safe, because no value is ever used again.
   */
  replayRecentReleases(): void {
    const since = this.clock.now() - UNDONE_MS;
    for (const { task, at } of this.#last) if (at > since) this.remove({ ...task, ttl: UNDONE_MS });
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

  /** Gives up on what is left. */
  stop(): void {
    this.#isStopped = true;
  }

  async #remove(task: CleanupTask): Promise<void> {
    const giveUpAt = steadyNow(this.clock) + task.ttl * GIVE_UP_FACTOR;
    for (let delay = RETRY_MS; !this.#isStopped; delay = Math.min(delay * 2, RETRY_CAP_MS)) {
      try {
        return void (await this.#ask(task));
      } catch (error) {
        const { transient, quarantine } = asStoreFailure(error);
        // If the value of a ticket cannot be put back, the key is released.
        if (!transient && task.ticketToRestore !== undefined) {
          return this.#remove({ ...task, ticketToRestore: undefined });
        }
        // A closed server of a quorum only refuses if the key is free.
        if (!transient || quarantine || this.store.repeatsReleases || steadyNow(this.clock) >= giveUpAt) return;
      }
      await this.#sleep(delay);
    }
  }

  /** Removes the value if it arrives in Redis within the next seconds. By then, the process may be in the queue again. */
  #revisit(task: CleanupTask): void {
    void (async () => {
      for (const delay of REVISITS_MS) {
        await this.#sleep(delay);
        if (!this.#isStopped) await this.#ask({ ...task, isQueued: false }).catch(() => undefined);
      }
      this.#inDoubt.delete(task.value);
    })();
  }

  async #ask({ key, value, keepUntil = 0, isQueued = false, ticketToRestore }: CleanupTask): Promise<unknown> {
    trace?.(key, `removed from Redis: ${value}${isQueued ? ', and the place in the queue' : ''}`);
    if (isQueued) return this.store.leaveQueue(key, value);
    if (ticketToRestore !== undefined) {
      return this.store.replace?.(key, value, ticketToRestore.value, -ticketToRestore.excess);
    }
    return this.store.release(key, value, Math.max(0, Math.ceil(keepUntil - steadyNow(this.clock))));
  }

  #sleep(ms: number): Promise<void> {
    return new Promise<void>((resolve) => this.clock.setTimer(ms, resolve, 'background'));
  }
}

/** Milliseconds for which `minHold` keeps the key taken. */
export function keepFor({ holders }: Pick<HeldLease, 'holders'>): number {
  return Math.max(0, ...holders.map((holder) => holder.minHoldLeft));
}
