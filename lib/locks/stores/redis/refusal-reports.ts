import { nativeClock, type Timer } from '../../../util/time/clock.js';

/** The most distinct error messages to report until the server recovers. A proxy may word each error differently. */
const MAX_REASONS = 5;

/** If the same refusal recurs this soon after a recovery, the next recovery must last this long to be reported. */
const QUIET_PERIOD_MS = 10_000;

export interface RefusalListener {
  /** Called when a server refuses locks or is quarantined, and with `undefined` when all grant them again. */
  readonly onRefusal?: (reason: Error | undefined) => void;
  /** Called for the first key that holds another data type, and for the first in a series of ACL-denied keys. */
  readonly onUnusableKey?: (key: string, reason: Error) => void;
}

/**
 * Throttles the reports that a server refuses locks, so that the log does not grow with the traffic.
 *
 * A server whose memory is nearly full alternates between refusing and granting locks, many times a second. Only four
 * reports are made: the first refusal, the first recovery, the second refusal, and the final recovery.
 */
export class RefusalReports {
  /** The error messages that were reported since the last recovery was reported. */
  readonly #current = new Set<string>();
  /** The error messages that were reported since the last quiet period. */
  readonly #recent = new Set<string>();
  #lastEndAt = -Infinity;
  #isFlapping = false;
  #endTimer: Timer;
  #hasReportedCollision = false;
  #lastForbiddenAt = -Infinity;

  constructor(private readonly listener: RefusalListener) {}

  noteRefusal(reason: Error): void {
    nativeClock.clearTimer(this.#endTimer);

    const { message } = reason;
    if (this.#current.has(message) || this.#current.size >= MAX_REASONS) return;

    const wasQuiet = this.#current.size === 0 && performance.now() - this.#lastEndAt >= QUIET_PERIOD_MS;
    if (wasQuiet) this.#recent.clear();
    this.#isFlapping ||= this.#recent.has(message) || this.#recent.size >= MAX_REASONS;

    this.#current.add(message);
    this.#recent.add(message);
    this.listener.onRefusal?.(reason);
  }

  noteEnd(): void {
    if (this.#isFlapping) this.#endTimer = nativeClock.setTimer(QUIET_PERIOD_MS, () => this.#reportEnd(), 'background');
    else this.#reportEnd();
  }

  noteCollision(key: string, reason: Error): void {
    if (this.#hasReportedCollision) return;

    this.#hasReportedCollision = true;
    this.listener.onUnusableKey?.(key, reason);
  }

  noteForbidden(key: string, reason: Error): void {
    const wasQuiet = performance.now() - this.#lastForbiddenAt >= QUIET_PERIOD_MS;
    this.#lastForbiddenAt = performance.now();
    if (wasQuiet) this.listener.onUnusableKey?.(key, reason);
  }

  stop(): void {
    nativeClock.clearTimer(this.#endTimer);
  }

  #reportEnd(): void {
    this.#lastEndAt = performance.now();
    this.#current.clear();
    this.#isFlapping = false;
    this.listener.onRefusal?.(undefined);
  }
}
