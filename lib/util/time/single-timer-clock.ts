import { IntrusiveList, type ListLinks } from '../intrusive-list.js';
import type { Clock } from './clock.js';
import { clearNativeTimer, setNativeTimer, type NativeTimer } from './native-timer.js';
import { SuspendAwareTime } from './suspend-aware-time.js';

/**
 * The longest delay of the native timer. Node's timers stop while the machine is suspended, so the clock reads the time
 * at least this often.
 */
const MAX_SLEEP_MS = 1_000;

/** Timers may fire 1 ms later for each group of this many pending timers, so a long list is searched less often. */
const TIMERS_PER_MS_OF_SLACK = 1_000;

/**
 * One pending timer. Performance: this is a class, because V8 allocates long-lived object literals in its old space.
 * There they would keep their callbacks in memory until the next full garbage collection.
 */
class TimerEntry implements ListLinks<TimerEntry> {
  previous: TimerEntry | undefined;
  next: TimerEntry | undefined;
  /** True once the timer has fired or was cleared. */
  isOver = false;

  /** @param jumpedMsAtStart The clock's `jumpedMs` when a steady timer was set; `undefined` for other timers. */
  constructor(
    readonly at: number,
    readonly callback: () => void,
    readonly keepsAlive: boolean,
    readonly jumpedMsAtStart: number | undefined,
  ) {}
}

/**
 * The clock of this process. All of its timers share one native timer.
 *
 * Performance: most timers guard a command, a wait or a lease, and are cleared within a round trip. Native timers for
 * them would cost more than the rest of the engine. Here, setting and clearing a timer only links and unlinks a list
 * entry, and the list is searched when the native timer fires.
 */
export class SingleTimerClock extends SuspendAwareTime implements Clock {
  readonly #entries = new IntrusiveList<TimerEntry>();
  /** How many entries keep the process alive. */
  #keepAliveCount = 0;
  #nativeTimer: NativeTimer | undefined;
  #nativeTimerAt = Infinity;
  /** The `setTimeout()` function that created the native timer. A test may have replaced the global one since. */
  #nativeTimerSource: unknown;
  #isClosed = false;

  epoch(): number {
    return Date.now();
  }

  setTimer(delay: number, callback: () => void, keepAlive: 'process' | 'background', pace?: 'steady'): TimerEntry {
    return this.setTimerAt(this.now() + delay, callback, keepAlive, pace);
  }

  setTimerAt(at: number, callback: () => void, keepAlive: 'process' | 'background', pace?: 'steady'): TimerEntry {
    const entry = new TimerEntry(at, callback, keepAlive === 'process', pace === 'steady' ? this.jumpedMs : undefined);
    this.#entries.add(entry);
    if (at < this.#nativeTimerAt) this.#setNativeTimer(at);
    else if (this.#mayHaveLostNativeTimer()) this.#setNativeTimer(this.#nativeTimerAt);

    if (entry.keepsAlive) {
      this.#keepAliveCount += 1;
      if (this.#keepAliveCount === 1) this.#nativeTimer?.ref();
    }
    return entry;
  }

  /** Leaves the native timer running, unless the clock is closed. A needless firing is cheaper than a reset. */
  clearTimer(entry: TimerEntry | undefined): void {
    if (entry === undefined || entry.isOver) return;

    entry.isOver = true;
    this.#entries.remove(entry);

    if (entry.keepsAlive) {
      this.#keepAliveCount -= 1;
      if (this.#keepAliveCount === 0) this.#nativeTimer?.unref();
    }
    if (this.#isClosed && this.#entries.size === 0) this.#dropNativeTimer();
  }

  close(): void {
    this.#isClosed = true;
    if (this.#entries.size === 0) this.#dropNativeTimer();
  }

  /** Uses `setImmediate()`, because Node reads its sockets after running timers and before running immediates. */
  afterReads(callback: () => void): void {
    setImmediate(callback);
  }

  /**
   * True if a test may have discarded the native timer: by replacing `setTimeout()`, or with `clearAllTimers()` on the
   * fake timers of sinon, Jest or Vitest, which have a `clock` property. While a caller waits, its test is running, so
   * the fake timer is assumed to exist. Setting it anew would make it fire after others that are due at the same time.
   */
  #mayHaveLostNativeTimer(): boolean {
    return this.#nativeTimerSource !== setTimeout || (this.#keepAliveCount === 0 && 'clock' in setTimeout);
  }

  #setNativeTimer(at: number): void {
    this.#dropNativeTimer();
    this.#nativeTimerAt = at;
    this.#nativeTimerSource = setTimeout;

    // Each firing searches all entries. So with many entries, fire slightly later and handle more of them at once.
    const wait = Math.ceil(at - this.now()) + Math.floor(this.#entries.size / TIMERS_PER_MS_OF_SLACK);
    // `wait` is negative if a timer became due while others fired. Node warns about negative delays, so use 0.
    const delay = Math.max(0, Math.min(wait, MAX_SLEEP_MS));

    this.#nativeTimer = setNativeTimer(() => this.#fireDue(), delay);
    if (this.#keepAliveCount === 0) this.#nativeTimer.unref();
  }

  #dropNativeTimer(): void {
    // If a test has switched between real and fake timers, this timer cannot be cleared. Letting it fire is harmless.
    if (this.#nativeTimerSource === setTimeout) clearNativeTimer(this.#nativeTimer);
    else this.#nativeTimer?.unref();

    this.#nativeTimer = undefined;
    this.#nativeTimerAt = Infinity;
  }

  #fireDue(): void {
    const now = this.now();
    const due: TimerEntry[] = [];
    let nextAt = Infinity;
    for (let entry = this.#entries.first; entry !== undefined; entry = entry.next) {
      const at = this.#dueAt(entry);
      if (at <= now) due.push(entry);
      else if (at < nextAt) nextAt = at;
    }

    this.#nativeTimerAt = Infinity;
    if (nextAt < Infinity) this.#setNativeTimer(nextAt);

    try {
      for (const entry of due.sort((one, other) => this.#dueAt(one) - this.#dueAt(other))) {
        if (entry.isOver) continue;
        this.clearTimer(entry);
        entry.callback();
      }
    } finally {
      // If a callback threw, the remaining due timers have not fired. Set the native timer again for them.
      if (due.some(({ isOver }) => !isOver)) this.#setNativeTimer(now);
    }
  }

  /** Returns when the entry is due. A `'steady'` timer is postponed by any clock jumps since it was set. */
  #dueAt({ at, jumpedMsAtStart }: TimerEntry): number {
    return jumpedMsAtStart === undefined ? at : at + this.jumpedMs - jumpedMsAtStart;
  }
}
