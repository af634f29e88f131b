import { steadyNow, type Clock } from '../../../util/time/clock.js';
import { Sleeper } from '../../../util/time/sleeper.js';
import { trace } from '../../../util/trace.js';
import { WaitGroup } from '../../../util/wait-group.js';
import { asStoreFailure } from './deadline.js';
import type { LockStore } from './lock-store.interface.js';

const FIRST_RETRY_MS = 50;
const MAX_RETRY_MS = 1_000;

/** How many `ttl` periods a removal is retried for. A Redis client may delay a write for longer than one `ttl`. */
const GIVE_UP_FACTOR = 2;

/** The delays before a value is removed a second and third time, in case an unanswered command writes it late. */
const IN_DOUBT_DELAYS_MS = [1_000, 4_000];

/** Bounds the memory during an outage. Further removals are not retried, so their values stay until they expire. */
const MAX_REMOVALS = 10_000;

/** A value or queue entry that this process may have left in Redis, and that has to be removed. */
export interface CleanupTask {
  readonly key: string;
  /** The value that may be in the key. */
  readonly value: string;
  /** The longest time for which Redis keeps the value by itself, in ms. */
  readonly ttl: number;
  /** Until when the key stays taken, in `steadyNow()` time. By default it is freed at once. */
  readonly keepUntil?: number;
  /** Set if `value` replaced a ticket's value. The cleaner then writes the ticket back, and the key stays taken. */
  readonly ticketToRestore?: TicketToRestore | undefined;
  /** Whether the process may have an entry in the key's queue. Default: `false`. */
  readonly isQueued?: boolean;
}

export interface TicketToRestore {
  readonly value: string;
  /** When the ticket expires, in `steadyNow()` time. If that is unknown, the key keeps its present expiry. */
  readonly expiresAt?: number;
}

/**
 * Cleans up one store: removes values and queue entries that no caller wants, so that other processes need not wait for
 * them to expire. Each removal is retried until the store confirms it, or until the value must have expired. A removal
 * compares the value before it changes the key, so it is safe to repeat.
 *
 * A value is *in doubt* if a command that writes it got no reply. That command may reach Redis after the removal, so
 * such a value is removed again during the next seconds.
 */
export class Cleaner {
  /** The removals that are in flight, or waiting for a retry. */
  readonly removals = new WaitGroup();
  readonly #inDoubt = new Set<string>();
  readonly #sleeper: Sleeper;
  #awaitingRetry = 0;

  constructor(
    private readonly store: LockStore,
    private readonly clock: Clock,
  ) {
    this.#sleeper = new Sleeper(clock);
  }

  /** Records that a command may still write the value into its key. */
  markInDoubt(value: string): void {
    if (this.#inDoubt.size < MAX_REMOVALS) this.#inDoubt.add(value);
  }

  isInDoubt(value: string): boolean {
    // Performance: even a search of an empty set makes V8 flatten and hash the string.
    return this.#inDoubt.size > 0 && this.#inDoubt.has(value);
  }

  /** Carries out the task in the background: now, or as soon as the store works again. */
  remove(task: CleanupTask): void {
    void this.removals.track(this.#removeWithRetries(task)).then(() => this.removeAgainIfInDoubt(task));
  }

  /** If a delayed command may still write the value (see `markInDoubt()`), removes it again in the next seconds. */
  removeAgainIfInDoubt(task: CleanupTask): void {
    if (this.isInDoubt(task.value)) void this.#removeAgainLater(task);
  }

  /** Gives up all retries. */
  stop(): void {
    this.#sleeper.stop();
  }

  async #removeWithRetries(task: CleanupTask): Promise<void> {
    const giveUpAt = steadyNow(this.clock) + task.ttl * GIVE_UP_FACTOR;

    for (let delay = FIRST_RETRY_MS; !this.#sleeper.isStopped; delay = Math.min(delay * 2, MAX_RETRY_MS)) {
      try {
        await this.#send(task);
        return;
      } catch (error) {
        const { transient, quarantine } = asStoreFailure(error);

        // If the ticket cannot be restored, the key is released instead.
        if (!transient && task.ticketToRestore !== undefined) {
          return this.#removeWithRetries({ ...task, ticketToRestore: undefined });
        }
        if (!transient || this.store.repeatsReleases) return;
        // A quarantined quorum server only rejects a removal if the key is free, so there is nothing left to remove.
        if (quarantine !== undefined) return;
        if (steadyNow(this.clock) >= giveUpAt) return;
      }

      if (this.#awaitingRetry >= MAX_REMOVALS) return;
      this.#awaitingRetry += 1;
      await this.#sleeper.sleep(delay);
      this.#awaitingRetry -= 1;
    }
  }

  async #removeAgainLater(task: CleanupTask): Promise<void> {
    for (const delay of IN_DOUBT_DELAYS_MS) {
      await this.#sleeper.sleep(delay);
      // Only remove the value. By now, the process may have joined the Redis queue again for another caller.
      if (!this.#sleeper.isStopped) await this.#send({ ...task, isQueued: false }).catch(() => undefined);
    }
    this.#inDoubt.delete(task.value);
  }

  async #send({ key, value, keepUntil = 0, isQueued = false, ticketToRestore }: CleanupTask): Promise<unknown> {
    trace?.(key, `removed from Redis: ${value}${isQueued ? ', and the queue entry' : ''}`);
    if (isQueued) return this.store.leaveQueue(key, value);

    if (ticketToRestore !== undefined) {
      const { expiresAt } = ticketToRestore;
      const change = expiresAt === undefined ? { minTtl: 0 } : { maxTtl: Math.max(1, this.#msUntil(expiresAt)) };
      return this.store.replace?.(key, value, ticketToRestore.value, change);
    }

    return this.store.release(key, value, Math.max(0, this.#msUntil(keepUntil)));
  }

  #msUntil(time: number): number {
    return Math.ceil(time - steadyNow(this.clock));
  }
}
