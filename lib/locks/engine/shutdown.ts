import { steadyNow, type Clock, type Timer } from '../../util/time/clock.js';
import type { EngineContext } from './context/engine-context.interface.js';
import { LockHandle } from './holder/lock-handle.js';
import type { LeaseHolder, Loss } from './lease/lease.interface.js';
import type { Lease } from './lease/lease.js';
import type { KeyCoordinator } from './queue/key-coordinator.js';
import type { KeyRegistry } from './queue/key-registry.js';
import type { WaitRequest } from './queue/wait-request.js';
import type { Recovery } from './recovery/recovery.js';
import { withTimeout } from './store/deadline.js';
import type { ExitBatch } from './store/lock-store.interface.js';
import type { StuckAlarm } from './stuck/stuck-alarm.js';

/** The least time for which a client's request may wait during a shutdown. Long enough to acquire a free lock. */
const MIN_REQUEST_TIMEOUT_MS = 250;

/** How often the waiting requests are checked against their timeout. */
const TIMEOUT_CHECK_INTERVAL_MS = 50;

/** How often the shutdown looks for new holders. */
const HOLDER_CHECK_INTERVAL_MS = 1_000;

/**
 * Ends the locks of an engine, without losing work that can finish within the *grace period*, the time that the
 * shutdown allows for it. A key stays taken for as long as its holder runs, until `close()`. The steps follow the
 * shutdown of the app, and any but the last may be skipped:
 *
 * | Step                    | The app…              | Effect                                                    |
 * |-------------------------|-----------------------|-----------------------------------------------------------|
 * | `startDraining()`       | begins to shut down   | limits how long the requests of clients wait for locks    |
 * | `drainCurrentCallers()` | closes its servers    | waits for the present callers, and interrupts late ones   |
 * | `drainWork()`           | finishes its calls    | waits for that work, and for the present callers          |
 * | `drainAllCallers()`     | takes no more work    | waits until no caller holds a lock or waits for one       |
 * | `close()`               | closes its connection | rejects all callers, and revokes the locks still held     |
 *
 * The steps share one grace period. Only the time that they spend waiting counts against it, so callers lose no time if
 * other parts of the app are slow to close. A caller may get its turn at the very end of that period. So each holder
 * has a period of its own before it is interrupted, and the steps spend up to a second period on such holders.
 */
export class Shutdown {
  #isDraining = false;
  #isClosing = false;
  /** When the first step began to wait for callers. All times are by `steadyNow()`. */
  #graceBeganAt: number | undefined;
  #graceUsedMs = 0;
  /** Resolves when the holder has ended, or has been interrupted. */
  readonly #gracePeriods = new WeakMap<LeaseHolder, Promise<void>>();
  /** When a waiter was first seen at the head of its queue. */
  readonly #firstSince = new WeakMap<WaitRequest, number>();
  #timeoutCheckTimer: Timer;
  #holderCheckTimer: Timer;

  constructor(
    private readonly context: EngineContext,
    private readonly registry: KeyRegistry,
    private readonly background: { readonly recovery: Recovery; readonly stuckAlarm: StuckAlarm },
    private readonly graceMs: number,
  ) {}

  get hasBegun(): boolean {
    return this.#isDraining || this.#isClosing;
  }

  /** Whether new callers are rejected. */
  get isClosing(): boolean {
    return this.#isClosing;
  }

  /** Whether any caller holds a lock, waits for one, or waits for Redis to confirm its release. */
  get hasCallers(): boolean {
    return !this.registry.isIdle || !this.context.releaser.isIdle;
  }

  /**
   * From now on, a client's request waits for at most the grace period, because the app's server cannot close until it
   * has responded. So does a listener, which a request or a shutdown hook may be awaiting. A queue's job stops waiting
   * almost at once, because another replica can run it. Other callers wait as usual.
   */
  startDraining(): void {
    this.#isDraining = true;
    this.#rejectOverdueWaiters(steadyNow(this.context.clock));
  }

  /**
   * Waits until the present holders and waiters have had their turn, and interrupts those that outlast their grace
   * period. New callers still get locks, because the app may still be accepting jobs.
   */
  drainCurrentCallers(): Promise<void> {
    return this.drainWork(undefined);
  }

  /** Resolves when Redis has replied to the releases in flight, or has had the time for it. */
  async awaitReleases(): Promise<void> {
    const { clock, store, releaser } = this.context;
    await settlesWithin(clock, store.commandTimeout, releaser.whenIdle());
  }

  /** Like `drainCurrentCallers()`, and also waits for `work`. */
  async drainWork(work: Promise<unknown> | undefined): Promise<void> {
    const hadTime = this.#graceUsedMs < this.graceMs;
    const isDone = await this.#waitWithin(this.graceMs, Promise.all([work, this.#presentCallers()]));
    if (hadTime && !isDone) await this.finishHolders();
  }

  /** Waits for `work` within the grace period, but for no other caller. */
  async awaitWork(work: Promise<unknown>): Promise<void> {
    await this.#waitWithin(this.graceMs, work);
  }

  /** Gives the present holders what is left of their own grace periods. */
  async finishHolders(graceMs = this.graceMs): Promise<void> {
    await this.#waitWithin(2 * graceMs, this.#limitHolders(graceMs));
  }

  /**
   * Resolves when no caller holds a lock or waits for one, or when the grace period is used up. Until then, callers
   * still get the locks that they need to finish.
   */
  drainAllCallers(): Promise<void> {
    return this.awaitWork(this.registry.whenIdle());
  }

  /** Resolves when every lock is released, or when Redis has not replied in time. The store stays open. */
  async close(graceMs = this.graceMs): Promise<void> {
    const { store, clock, cleaner, releaser } = this.context;
    const { recovery, stuckAlarm } = this.background;

    // 1. Reject new and waiting callers.
    this.#isClosing = true;
    clock.clearTimer(this.#timeoutCheckTimer);
    clock.clearTimer(this.#holderCheckTimer);
    for (const coordinator of this.registry.active) coordinator.close();
    const noting = stuckAlarm.close();

    // 2. Give each holder what is left of its grace period, then revoke its lock. That frees its keys.
    await this.finishHolders(graceMs);
    for (const lease of this.registry.leases) {
      if (lease.isHeld && lease.holders.length > 0) lease.markLost(this.#lossOf(lease));
    }

    // 3. Wait for the attempts in flight, which may still acquire keys. Allow twice the command timeout, because an
    //    attempt that waited for a connection takes longer.
    await withTimeout(clock, 2 * store.commandTimeout, this.registry.whenIdle()).catch(() => undefined);

    // 4. Wait for the releases and the last notes, and briefly for the retries of releases that failed.
    await releaser.whenIdle();
    await noting;
    await withTimeout(clock, store.commandTimeout, cleaner.removals.wait()).catch(() => undefined);

    // 5. Stop all remaining timers.
    cleaner.stop();
    recovery.stop();
    this.registry.wakeUps.stop();
    clock.close?.();
  }

  /**
   * Leaves all Redis queues and releases all keys at once, when the process exits without a shutdown. No replies are
   * read, no caller is notified and nothing is logged. Returns the command batches to wait for.
   */
  abandon(): readonly ExitBatch[] {
    const batches = this.context.store.beginExit?.();
    if (batches === undefined) return [];

    // Leave the queues before releasing. Otherwise Redis would hand the released keys to this exiting process.
    for (const coordinator of this.registry.active) coordinator.abandon();

    // Release keys with a `minHold` last. On a quorum, such a release may need a round trip, and delay those after it.
    const leases = [...this.registry.leases].sort((one, other) => one.minHoldLeft - other.minHoldLeft);
    for (const lease of leases) this.context.cleaner.remove(lease.toCleanupTask());

    for (const batch of batches) batch.write();
    return batches;
  }

  /**
   * Rejects requests and listeners that have waited too long during the shutdown. Repeats on a timer until `close()`.
   */
  #rejectOverdueWaiters(drainingSince: number): void {
    const { clock } = this.context;
    const now = steadyNow(clock);

    for (const coordinator of this.registry.active) {
      // Before the grace period has begun, a shutdown hook may be awaiting a waiter, so that wait needs a limit too.
      // Until the period begins, count only from when the queue last moved.
      const turnsSince = this.#graceBeganAt ?? this.#stalledSince(coordinator, now);

      coordinator.close(({ requestedAt, options: { client, listener, isQueueJob } }) => {
        const hasWaited = (ms: number, since: number): boolean =>
          now - Math.max(requestedAt, since) >= Math.max(ms, MIN_REQUEST_TIMEOUT_MS);

        if (client === 'is cut off soon' || isQueueJob === true) return hasWaited(0, drainingSince);
        return (client !== undefined || listener !== undefined) && hasWaited(this.graceMs, turnsSince);
      });
    }

    const checkAgain = (): void => this.#rejectOverdueWaiters(drainingSince);
    this.#timeoutCheckTimer = clock.setTimer(TIMEOUT_CHECK_INTERVAL_MS, checkAgain, 'background', 'steady');
  }

  #stalledSince({ waiters }: KeyCoordinator, now: number): number {
    const first = waiters.first?.request;
    if (first === undefined) return now;

    if (!this.#firstSince.has(first)) this.#firstSince.set(first, now);
    return this.#firstSince.get(first) ?? now;
  }

  /** Repeats on a timer until `close()`, so that a caller that gets a lock later is asked to stop too. */
  #watchHolders(): void {
    if (this.#isClosing) return;

    void this.#limitHolders();
    const checkAgain = (): void => this.#watchHolders();
    this.#holderCheckTimer = this.context.clock.setTimer(HOLDER_CHECK_INTERVAL_MS, checkAgain, 'background', 'steady');
  }

  /** Interrupts each present holder at the end of its grace period. Resolves when all those periods are over. */
  #limitHolders(graceMs = this.graceMs): Promise<unknown> {
    const periodOf = (holder: LeaseHolder, lease: Lease): Promise<void> =>
      this.#gracePeriods.getOrInsertComputed(holder, () => this.#interruptAfterGrace(holder, lease, graceMs));
    return Promise.all(this.registry.leases.flatMap((lease) => lease.holders.map((holder) => periodOf(holder, lease))));
  }

  /**
   * Interrupts the holder unless it finishes within `graceMs`. That time counts from the start of the shutdown's grace
   * period, or from when the holder acquired its lock if that is later.
   */
  async #interruptAfterGrace(holder: LeaseHolder, lease: Lease, graceMs: number): Promise<void> {
    const { clock } = this.context;
    const now = steadyNow(clock);
    // A lock from under a test's fake timers can have a negative age.
    const usedMs = Math.max(0, Math.min(holder.ageMs, now - (this.#graceBeganAt ?? now)));

    const hasEnded = await settlesWithin(clock, graceMs - usedMs, holder.ended());
    if (!hasEnded) holder.interrupt(lease.key, this.#lossOf(lease, holder));
  }

  /** Resolves when each caller that holds a lock or waits for one now has released it, or has given up. */
  #presentCallers(): Promise<unknown> {
    // Once a waiter has its lock, wait for the end of that lock too. A multi-key call also has a waiter for each single
    // key, whose result is not a `LockHandle`. Those results are skipped, because `registry.acquisitions` also contains
    // the call as a whole.
    const follow = (acquired: unknown): unknown =>
      acquired instanceof LockHandle ? Promise.all(acquired.locks.map((lock) => lock.ended())) : undefined;

    const releases = this.registry.leases.flatMap((lease) => lease.holders.map((holder) => holder.ended()));
    const turns = this.registry.acquisitions.map((acquiring) => acquiring.then(follow));
    return Promise.allSettled([...releases, ...turns]);
  }

  #lossOf({ holders, minHoldLeft }: Lease, holder = holders[0]): Loss {
    const facts = [`${this.graceMs} ms`];

    if (holder?.target !== undefined) facts.push(`${holder.target} was still running`);
    if (minHoldLeft > 0) facts.push(`minHold keeps the key locked for another ${Math.ceil(minHoldLeft / 1_000)} s`);
    return { reason: 'shutdown', failure: facts.join('; ') };
  }

  /** Waits for `work` until all steps together have waited for `totalMs`. Resolves with whether it has settled. */
  async #waitWithin(totalMs: number, work: Promise<unknown>): Promise<boolean> {
    const { clock } = this.context;
    const startedAt = steadyNow(clock);
    if (this.#graceBeganAt === undefined) {
      this.#graceBeganAt = startedAt;
      this.#watchHolders();
    }

    const isDone = await settlesWithin(clock, totalMs - this.#graceUsedMs, work);
    this.#graceUsedMs += steadyNow(clock) - startedAt;
    return isDone;
  }
}

/**
 * Resolves with whether `work` has settled within `ms`. Unlike `withTimeout()`, this includes event-loop stalls,
 * because the process may be killed when its grace period ends in real time.
 */
async function settlesWithin(clock: Clock, ms: number, work: Promise<unknown>): Promise<boolean> {
  // With no time left, do not set a timer. Under a test's fake timers, even a timer of 0 ms might never fire.
  if (ms <= 0) return false;

  return new Promise((resolve) => {
    const timer = clock.setTimer(ms, () => clock.afterReads(() => resolve(false)), 'process', 'steady');
    const onSettled = (): void => {
      clock.clearTimer(timer);
      resolve(true);
    };
    work.then(onSettled, onSettled);
  });
}
