import type { Clock, Timer } from './clock.js';

/** How many times a stopwatch samples the clock within its limit. Samples are at least `MIN_INTERVAL_MS` apart. */
const SAMPLES_PER_LIMIT = 20;
const MIN_INTERVAL_MS = 4;

/**
 * A sample may be late by this share of its interval, or by `MIN_TOLERANCE_MS` if that is more. Any further delay is
 * treated as an event-loop stall.
 */
const TOLERANCE = 1 / 4;
const MIN_TOLERANCE_MS = 2;

/** Shorter event-loop stalls are normal in a busy app, so error messages do not mention them. */
const NOTABLE_STALL_MS = 100;

export interface StopwatchInit {
  /** Called when `elapsedMs` has reached the limit, and the replies that have arrived by then were read. */
  readonly onLimit?: () => void;
  /** Called with `elapsedMs` each time the stopwatch samples the clock. */
  readonly onSample?: (elapsedMs: number) => void;
  /** Whether the stopwatch's timer keeps the process alive (see `Clock.setTimer()`). Default: `'background'`. */
  readonly keepAlive?: 'process' | 'background';
  /** When the measurement began, by `Clock.now()`. Default: now. */
  readonly since?: number;
}

/**
 * Measures elapsed time without event-loop stalls: the periods in which this process was blocked, frozen or suspended.
 * A stalled process neither writes its commands nor reads their replies. So every timeout that would be blamed on Redis
 * runs on a stopwatch. Leases never do, because they also expire during a stall.
 *
 * A timer samples the clock at short intervals. A late sample reveals a stall, and adds only a sixteenth of the limit
 * to the elapsed time. So the work gets about sixteen turns of the event loop, however long they take. A process that
 * stalls in every turn still reaches the limit, and so notices a dead server.
 *
 * Sampling ends at `stop()` or at the limit. After that, stalls are no longer subtracted.
 */
export class Stopwatch {
  /** The time between two clock samples. */
  intervalMs: number;
  #countedMs = 0;
  #blockedMs = 0;
  #sampledAt: number;
  /** While it is `'looking'`, the stopwatch samples the clock. */
  #state: 'looking' | 'at the limit' | 'stopped' = 'looking';
  #timer: Timer;

  /** @param limitMs When to stop sampling and call `onLimit`. Stalls shorter than a tenth of it may go unnoticed. */
  constructor(
    private readonly clock: Clock,
    readonly limitMs: number,
    private readonly init: StopwatchInit = {},
  ) {
    this.intervalMs = this.#intervalFor(limitMs);
    this.#sampledAt = init.since ?? clock.now();
    if (limitMs < Infinity) this.#scheduleSample();
  }

  /** The time since the start, not counting event-loop stalls. */
  get elapsedMs(): number {
    const gap = this.clock.now() - this.#sampledAt;
    return this.#countedMs + gap - this.#stallIn(gap);
  }

  /** The total length of the event-loop stalls that were noticed. The real total may be greater. */
  get blockedMs(): number {
    return this.#blockedMs + this.#stallIn(this.clock.now() - this.#sampledAt);
  }

  get leftMs(): number {
    return this.limitMs - this.elapsedMs;
  }

  /** Stops sampling and cancels `onLimit`. The times stay readable. Performance: pass `now` to save a clock read. */
  stop(now = this.clock.now()): void {
    const stall = this.#stallIn(now - this.#sampledAt);
    this.#blockedMs += stall;
    this.#sampledAt += stall;
    this.#state = 'stopped';
    this.clock.clearTimer(this.#timer);
  }

  /**
   * Advances the stopwatch so that at most `leftMs` remains at the time `at`, regardless of event-loop stalls. Use it
   * when stalls make no difference, because Redis is known to be down until `at`. Sampling pauses until then.
   */
  countAllUntil(at: number, leftMs: number): void {
    const gainedMs = this.limitMs - leftMs - this.#countedMs;
    if (gainedMs <= 0 || this.#state !== 'looking') return;

    const skippedMs = Math.max(0, at - this.#sampledAt);
    this.#countedMs += gainedMs;
    this.#blockedMs = Math.max(0, this.#blockedMs + skippedMs - gainedMs);
    this.#sampledAt += skippedMs;
    // Redis may be back at the time `at`, and reconnecting takes several event-loop turns. Each sample allows one turn,
    // so shorten the interval to fit the usual number of samples into the remaining time.
    this.intervalMs = this.#intervalFor(leftMs);

    this.clock.clearTimer(this.#timer);
    if (this.leftMs <= 0) this.#sample(this.limitMs);
    else this.#scheduleSample();
  }

  #intervalFor(ms: number): number {
    return Math.max(ms / (this.clock.samplesPerLimit ?? SAMPLES_PER_LIMIT), MIN_INTERVAL_MS);
  }

  /** Returns how much of `gap`, the time since the last sample, was an event-loop stall. */
  #stallIn(gap: number): number {
    if (this.#state !== 'looking') return 0;

    const tolerance = Math.max(this.intervalMs * TOLERANCE, MIN_TOLERANCE_MS);
    return Math.max(0, gap - this.intervalMs - tolerance);
  }

  #scheduleSample(): void {
    const { keepAlive = 'background' } = this.init;
    const dueMs = Math.min(this.#countedMs + this.intervalMs, this.limitMs);
    this.#timer = this.clock.setTimerAt(
      this.#sampledAt + (dueMs - this.#countedMs),
      () => this.#sample(dueMs),
      keepAlive,
    );
  }

  #sample(dueMs: number): void {
    if (this.#state === 'stopped') return;

    const now = this.clock.now();
    const gap = now - this.#sampledAt;
    const stall = this.#stallIn(gap);
    // Count at least up to `dueMs`, because fake timers may fire although the clock has not moved.
    this.#countedMs = Math.max(dueMs, this.#countedMs + gap - stall);
    this.#blockedMs += stall;
    this.#sampledAt = now;

    if (this.#countedMs >= this.limitMs) this.#reachLimit();
    else this.#scheduleSample();
    this.init.onSample?.(this.#countedMs);
  }

  #reachLimit(): void {
    const { onLimit } = this.init;
    this.#state = 'at the limit';
    if (onLimit === undefined) return;

    // Timers run before the event loop reads its sockets. Let it read first, because the reply may have arrived.
    this.clock.afterReads(() => {
      if (this.#state !== 'stopped') onLimit();
    });
  }
}

/** Describes an event-loop stall for an error message. */
export function describeStall(blockedMs: number): string {
  return `the event loop was blocked for ${Math.round(blockedMs)} ms`;
}

/** Describes an event-loop stall, or returns `undefined` if it is too short to mention beside another cause. */
export function notableStall(blockedMs: number): string | undefined {
  return blockedMs < NOTABLE_STALL_MS ? undefined : describeStall(blockedMs);
}

/** Appends the event-loop stall to a timeout message, if the stall is long enough to mention. */
export function withStall(message: string, blockedMs: number): string {
  const stall = notableStall(blockedMs);
  return stall === undefined ? message : `${message}, and ${stall}`;
}
