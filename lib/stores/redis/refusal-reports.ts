import { nativeClock, type Timer } from '../../engine/time/clock.js';

/** The most reasons that are reported for one refusal. A proxy may word each of its errors differently. */
const MAX_REASONS = 5;

/** A refusal that comes back within this time is only reported as over once it has stayed away for this long. */
const CALM_MS = 10_000;

export interface RefusalListener {
  /** Called when a server refuses locks or is quarantined, and with `undefined` when all grant them again. */
  readonly onRefusal?: (reason: Error | undefined) => void;
  /** Called for the first lock whose key has other data, and for the first in a series of forbidden keys. */
  readonly onUnusableKey?: (key: string, reason: Error) => void;
}

/**
 * Decides which refusals the listener learns of, so that the traffic does not decide the length of the log.
 *
 * A server whose memory is nearly full refuses and grants locks by turns, many times a second. That gives four reports:
 * the refusal, its end, its return, and its final end.
 */
export class RefusalReports {
  /** The reasons that were reported since the last end. */
  readonly #current = new Set<string>();
  /** The reasons that were reported since the servers were last calm. */
  readonly #recent = new Set<string>();
  #lastEndAt = -Infinity;
  #hasReturned = false;
  #endTimer: Timer;
  #hasReportedCollision = false;
  #lastForbiddenAt = -Infinity;

  constructor(private readonly listener: RefusalListener) {}

  noteRefusal(reason: Error): void {
    nativeClock.clearTimer(this.#endTimer);

    const { message } = reason;
    if (this.#current.has(message) || this.#current.size >= MAX_REASONS) return;

    const wasCalm = this.#current.size === 0 && performance.now() - this.#lastEndAt >= CALM_MS;
    if (wasCalm) this.#recent.clear();
    this.#hasReturned ||= this.#recent.has(message) || this.#recent.size >= MAX_REASONS;

    this.#current.add(message);
    this.#recent.add(message);
    this.listener.onRefusal?.(reason);
  }

  noteEnd(): void {
    if (this.#hasReturned) this.#endTimer = nativeClock.setTimer(CALM_MS, () => this.#reportEnd(), 'background');
    else this.#reportEnd();
  }

  noteCollision(key: string, reason: Error): void {
    if (this.#hasReportedCollision) return;

    this.#hasReportedCollision = true;
    this.listener.onUnusableKey?.(key, reason);
  }

  noteForbidden(key: string, reason: Error): void {
    const wasCalm = performance.now() - this.#lastForbiddenAt >= CALM_MS;
    this.#lastForbiddenAt = performance.now();
    if (wasCalm) this.listener.onUnusableKey?.(key, reason);
  }

  stop(): void {
    nativeClock.clearTimer(this.#endTimer);
  }

  #reportEnd(): void {
    this.#lastEndAt = performance.now();
    this.#current.clear();
    this.#hasReturned = false;
    this.listener.onRefusal?.(undefined);
  }
}
