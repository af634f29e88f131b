import type { Clock, Timer } from './clock.js';

/** A stopwatch looks at the clock this often within its limit, but no more often than timers can keep up with. */
const LOOKS_PER_LIMIT = 20;
const MIN_INTERVAL_MS = 4;

/** A look may be late by this share of its interval, but at least by the precision of timers. The rest is a block. */
const TOLERANCE = 1 / 4;
const MIN_TOLERANCE_MS = 2;

/** Shorter blocks are part of a busy app's life, so errors do not mention them. */
const NOTABLE_STALL_MS = 100;

export interface StopwatchInit {
  /** Called when `elapsedMs` has reached the limit, and the replies that have arrived by then were read. */
  readonly onLimit?: () => void;
  /** Called with `elapsedMs` at each look. */
  readonly onLook?: (elapsedMs: number) => void;
  /** As for `Clock.setTimer()`. Default: `'background'`. */
  readonly keepAlive?: 'process' | 'background';
  /** When the measurement began, by `Clock.now()`. Default: now. */
  readonly since?: number;
}

/**
 * Measures the time that Redis has had for something: the time that has passed, without that for which this process was
 * blocked, frozen or suspended. A blocked process neither writes its commands nor reads their replies. So every limit
 * whose end counts against Redis runs on a stopwatch. Leases never do, because they also expire during a block.
 *
 * The stopwatch looks at the clock at short intervals. A look that comes late shows a block, and only counts as a
 * sixteenth of the limit. So the work gets about sixteen turns of the event loop, however long they take. A process that
 * is blocked in every turn still reaches the limit, and so notices a dead server.
 *
 * It looks until `stop()`, or until its limit. After that, all time counts.
 */
export class Stopwatch {
  /** The time between two looks. */
  intervalMs: number;
  #countedMs = 0;
  #blockedMs = 0;
  #lookedAt: number;
  #state: 'looking' | 'at the limit' | 'stopped' = 'looking';
  #timer: Timer;

  /** @param limitMs The longest time that is of interest. Blocks of less than a tenth of it may go unnoticed. */
  constructor(
    private readonly clock: Clock,
    readonly limitMs: number,
    private readonly init: StopwatchInit = {},
  ) {
    this.intervalMs = this.#intervalFor(limitMs);
    this.#lookedAt = init.since ?? clock.now();
    if (limitMs < Infinity) this.#scheduleLook();
  }

  /** The time since the start, without `blockedMs`. */
  get elapsedMs(): number {
    const gap = this.clock.now() - this.#lookedAt;
    return this.#countedMs + gap - this.#stallIn(gap);
  }

  /** For how long the process was blocked, at least. */
  get blockedMs(): number {
    return this.#blockedMs + this.#stallIn(this.clock.now() - this.#lookedAt);
  }

  get leftMs(): number {
    return this.limitMs - this.elapsedMs;
  }

  /** Ends the looks and cancels `onLimit`. The figures can still be read. Performance: pass `now` if it is known. */
  stop(now = this.clock.now()): void {
    const block = this.#stallIn(now - this.#lookedAt);
    this.#blockedMs += block;
    this.#lookedAt += block;
    this.#state = 'stopped';
    this.clock.clearTimer(this.#timer);
  }

  /**
   * For blocks that are known to change nothing: all time counts until `at`, when no more than `leftMs` is left. If that
   * time is still ahead, the stopwatch does not look before it.
   */
  countAllUntil(at: number, leftMs: number): void {
    const gainedMs = this.limitMs - leftMs - this.#countedMs;
    if (gainedMs <= 0 || this.#state !== 'looking') return;

    const skippedMs = Math.max(0, at - this.#lookedAt);
    this.#countedMs += gainedMs;
    this.#blockedMs = Math.max(0, this.#blockedMs + skippedMs - gainedMs);
    this.#lookedAt += skippedMs;
    // Redis may be back right then, and a new connection needs all its turns of the event loop.
    this.intervalMs = this.#intervalFor(leftMs);

    this.clock.clearTimer(this.#timer);
    if (this.leftMs <= 0) this.#look(this.limitMs);
    else this.#scheduleLook();
  }

  #intervalFor(ms: number): number {
    return Math.max(ms / (this.clock.looksPerLimit ?? LOOKS_PER_LIMIT), MIN_INTERVAL_MS);
  }

  /** How much of the time since the last look was a block. */
  #stallIn(gap: number): number {
    if (this.#state !== 'looking') return 0;

    const tolerance = Math.max(this.intervalMs * TOLERANCE, MIN_TOLERANCE_MS);
    return Math.max(0, gap - this.intervalMs - tolerance);
  }

  #scheduleLook(): void {
    const { keepAlive = 'background' } = this.init;
    const dueMs = Math.min(this.#countedMs + this.intervalMs, this.limitMs);
    this.#timer = this.clock.setTimerAt(this.#lookedAt + (dueMs - this.#countedMs), () => this.#look(dueMs), keepAlive);
  }

  #look(dueMs: number): void {
    if (this.#state === 'stopped') return;

    const now = this.clock.now();
    const gap = now - this.#lookedAt;
    const block = this.#stallIn(gap);
    // Fake timers may fire although the clock has not moved.
    this.#countedMs = Math.max(dueMs, this.#countedMs + gap - block);
    this.#blockedMs += block;
    this.#lookedAt = now;

    if (this.#countedMs >= this.limitMs) this.#reachLimit();
    else this.#scheduleLook();
    this.init.onLook?.(this.#countedMs);
  }

  #reachLimit(): void {
    const { onLimit } = this.init;
    this.#state = 'at the limit';
    if (onLimit === undefined) return;

    // Timers run before the event loop reads its sockets, and a reply may be there.
    this.clock.afterReads(() => {
      if (this.#state !== 'stopped') onLimit();
    });
  }
}

/** The words with which an error names a block. */
export function describeStall(blockedMs: number): string {
  return `the event loop was blocked for ${Math.round(blockedMs)} ms`;
}

/** As `describeStall()`, if the block is long enough to be mentioned beside another cause. */
export function notableStall(blockedMs: number): string | undefined {
  return blockedMs < NOTABLE_STALL_MS ? undefined : describeStall(blockedMs);
}

/** Adds a notable block to the message of a timeout. */
export function withStall(message: string, blockedMs: number): string {
  const block = notableStall(blockedMs);
  return block === undefined ? message : `${message}, and ${block}`;
}
