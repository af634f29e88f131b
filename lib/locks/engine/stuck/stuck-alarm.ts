import { DEFAULT_WAIT_MS } from '../../../api/constants.js';
import { steadyNow, type Timer } from '../../../util/time/clock.js';
import { WaitGroup } from '../../../util/wait-group.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import type { QueueListener } from '../queue/queue-listener.interface.js';
import type { WaitOptions, WaitRequest } from '../queue/wait-request.js';
import { withTimeout } from '../store/deadline.js';
import { LIST_LIMITS, type ListName } from '../store/give-up-store.interface.js';
import type { StoredLock } from '../store/lock-store.interface.js';
import { EXCLUSIVE } from '../store/permits.js';
import { deservesWarning, heldMsOf, isSuspect, SHOW_AFTER_MS, WARN_AFTER_MS } from './stuck-rule.js';

/** Giving up sooner than this is no sign of a stuck lock. Such callers expect refusals, as after a double click. */
const MIN_WAIT_MS = 1_000;

/** A process writes one batch of notes in this time at most, however many callers give up. */
const BATCH_INTERVAL_MS = 1_000;
export const MAX_NOTES_PER_BATCH = 50;

/** While this many keys wait for a batch, give-ups on further keys are not counted. */
const MAX_UNSENT = 1_000;

/** The log gets at most `MAX_WARNINGS` in this time. */
const WARNING_PERIOD_MS = 600_000;
const MAX_WARNINGS = 3;

/** How many warnings are remembered, so that a hold is not logged twice. */
const MAX_REMEMBERED_WARNINGS = 100;

/** How often the log may say that one listener is behind. */
const BEHIND_LOG_INTERVAL_MS = 600_000;

/** What this process has yet to add to a lock's note. */
interface Unsent {
  readonly key: string;
  /** When the first of these facts occurred, by `steadyNow()`. */
  readonly since: number;
  callers: number;
  listeners: number;
  /** The name of a listener that has waited long enough for a warning. */
  lateListener: string | undefined;
}

/**
 * Reports the callers that waited for a held lock and gave up. That is the sign of a stuck lock, whose holder keeps
 * renewing it. The store adds up the reports of all processes, and the class warns in the log if the sum calls for it.
 *
 * Listeners never give up, so no error shows that their events pile up. The class logs a listener that is behind, and
 * reports the listeners of a queue that does not move.
 *
 * The timer only runs while there are notes to send. A note that fails is dropped, because outages are reported
 * separately.
 */
export class StuckAlarm implements QueueListener {
  readonly #unsent = new Map<string, Unsent>();
  /** The oldest comes first. Times are by `steadyNow()`. */
  readonly #warnings: { readonly key: string; readonly at: number }[] = [];
  /** When the log last said that a listener is behind, by the listener's name. */
  readonly #loggedBehindAt = new Map<string, number>();
  readonly #batches = new WaitGroup();
  #timer: Timer;
  #nextBatchAt = -Infinity;
  #isClosed = false;

  constructor(private readonly context: Pick<EngineContext, 'clock' | 'log' | 'store'>) {}

  onGaveUp(request: WaitRequest): void {
    if (!hintsAtStuckLock(request, steadyNow(this.context.clock))) return;

    const unsent = this.#unsentFor(request);
    if (unsent !== undefined) unsent.callers += 1;
  }

  /** Logs a listener that is behind. A queue's jobs cannot be lost, so they may wait. */
  onStillWaiting({ key, options, requestedAt }: WaitRequest, callers: number, now: number): void {
    const listener = options.listener?.target;
    if (listener === undefined || options.isQueueJob === true) return;

    const ms = now - requestedAt;
    const isBehind = ms - (options.minHold ?? 0) >= DEFAULT_WAIT_MS;
    if (!isBehind || now - (this.#loggedBehindAt.get(listener) ?? -Infinity) < BEHIND_LOG_INTERVAL_MS) return;

    this.#loggedBehindAt.set(listener, now);
    this.context.log.listenerIsBehind({ listener, key, callers, ms });
  }

  onStalled(oldest: WaitRequest, listeners: number, stalledMs: number): void {
    const unsent = this.#unsentFor(oldest);
    if (unsent === undefined) return;

    unsent.listeners = listeners;
    if (stalledMs >= WARN_AFTER_MS) unsent.lateListener = oldest.options.listener?.target ?? 'a listener';
  }

  /**
   * Sends a last batch, because a script may end right after its only caller has given up. Resolves when the store has
   * all batches, or has not replied in time.
   */
  async close(): Promise<void> {
    const { clock, store } = this.context;
    this.#isClosed = true;
    clock.clearTimer(this.#timer);
    if (this.#unsent.size > 0) this.#startBatch();
    if (this.#batches.count === 0) return;

    await withTimeout(clock, store.commandTimeout, this.#batches.wait()).catch(() => undefined);
  }

  #unsentFor({ key, options }: WaitRequest): Unsent | undefined {
    if (this.#isClosed || mayBeLimit(options)) return undefined;

    if (!this.#unsent.has(key) && this.#unsent.size < MAX_UNSENT) {
      const since = steadyNow(this.context.clock);
      this.#unsent.set(key, { key, since, callers: 0, listeners: 0, lateListener: undefined });
      this.#scheduleBatch(since);
    }
    return this.#unsent.get(key);
  }

  #scheduleBatch(now: number): void {
    const delay = Math.max(0, this.#nextBatchAt - now);
    this.#timer ??= this.context.clock.setTimer(delay, () => this.#startBatch(), 'background', 'steady');
  }

  #startBatch(): void {
    void this.#batches.track(this.#sendBatch());
  }

  /** Never rejects. */
  async #sendBatch(): Promise<void> {
    const now = steadyNow(this.context.clock);
    const batch = [...this.#unsent.values()].slice(0, MAX_NOTES_PER_BATCH);
    for (const { key } of batch) this.#unsent.delete(key);

    this.#timer = undefined;
    this.#nextBatchAt = now + BATCH_INTERVAL_MS;
    if (this.#isClosed) this.#unsent.clear();
    else if (this.#unsent.size > 0) this.#scheduleBatch(now);

    const notes = await Promise.all(batch.map(async (sent) => ({ ...sent, lock: await this.#send(sent, now) })));
    for (const { key, lock, lateListener } of notes) {
      if (lock && deservesWarning(lock)) this.#warn(key, lock, lateListener);
    }

    // Leave out a key that is released, but still blocked by `minHold`. Its callers were refused by a rate limit that
    // the app intends, not by a stuck holder.
    const recent = notes.filter(({ callers, lock }) => callers > 0 && lock?.isReleased !== true);
    const suspects = notes.filter(({ lock }) => lock && isSuspect(lock));
    await Promise.all([this.#addToList('recent', recent), this.#addToList('suspects', suspects)]);
  }

  /** Resolves with `null` if the lock is free by now, or the store has failed. */
  #send({ key, since, callers, listeners, lateListener }: Unsent, now: number): Promise<StoredLock | null> {
    const note = { callers, listeners, hasLateListener: lateListener !== undefined, agoMs: Math.floor(now - since) };
    return this.context.store.giveUps.add(key, note).catch(() => null);
  }

  async #addToList(list: ListName, notes: readonly Pick<Unsent, 'key'>[]): Promise<void> {
    const keys = notes.slice(-LIST_LIMITS[list]).map(({ key }) => key);
    if (keys.length > 0) await this.context.store.giveUps.addToList(list, keys).catch(() => undefined);
  }

  /** Logs that a lock may be stuck, unless this hold was logged before, or the log has had too many such lines. */
  #warn(key: string, lock: StoredLock, listener: string | undefined): void {
    const now = steadyNow(this.context.clock);
    const heldMs = heldMsOf(lock);
    const isLogged = this.#warnings.some((warning) => warning.key === key && now - warning.at < heldMs);
    const recentWarnings = this.#warnings.filter(({ at }) => now - at < WARNING_PERIOD_MS).length;
    if (isLogged || recentWarnings >= MAX_WARNINGS) return;

    if (this.#warnings.push({ key, at: now }) > MAX_REMEMBERED_WARNINGS) this.#warnings.shift();
    const isLastForNow = recentWarnings + 1 === MAX_WARNINGS;
    this.context.log.mayBeStuck({ key, callers: lock.giveUps?.callers ?? 0, heldMs, listener, isLastForNow });
  }
}

/**
 * Whether this caller's giving up suggests a stuck lock. A caller with `wait: Infinity`, such as a standby leader,
 * never times out. It was merely cancelled, so it does not count.
 */
function hintsAtStuckLock({ options, requestedAt, triesOnce }: WaitRequest, now: number): boolean {
  if (triesOnce === true || options.expectsRefusal === true || options.wait === Infinity) return false;
  return Math.min(options.wait, Math.round(now - requestedAt)) >= MIN_WAIT_MS;
}

/**
 * True if the app may be using a shared lock with `minHold` as a rate limit. For a key with several holders, the store
 * cannot tell whether they are still working, or have released it and only `minHold` keeps it blocked.
 */
function mayBeLimit({ permits, minHold = 0, wait }: WaitOptions): boolean {
  return permits !== EXCLUSIVE && minHold >= Math.min(wait, SHOW_AFTER_MS);
}
