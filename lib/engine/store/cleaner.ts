import type { LockStore } from './lock-store.interface.js';
import { steadyNow, type Clock } from '../time/clock.js';
import { asStoreFailure } from './deadline.js';
import { trace } from '../util/trace.js';
import { WaitGroup } from '../util/wait-group.js';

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

  /** Removes it now, or as soon as the store answers again. */
  remove(task: CleanupTask): void {
    if (this.removals.count >= MAX_REMOVALS) return void this.#inDoubt.delete(task.value);
    void this.removals.track(this.#remove(task)).then(() => {
      this.removeAgainIfInDoubt(task);
    });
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
  removeAgainIfInDoubt(task: CleanupTask): void {
    if (!this.#inDoubt.has(task.value)) return;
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
