import { nativeClock, type Timer } from '../../../util/time/clock.js';
import type { ConnectionInit } from './connection.interface.js';
import type { Session } from './session.js';

/** The delay between connection attempts starts at the minimum, and doubles with each failure up to the maximum. */
const MIN_BACKOFF_MS = 50;
const MAX_BACKOFF_MS = 1_000;

/** Each delay is randomly extended by up to this fraction, so that processes do not all reconnect at once. */
const JITTER = 1 / 4;

/**
 * Opens the next session of a connection, with exponential backoff. Each attempt is a *dial*. The dialer owns the
 * sessions that are still opening: the current dial, and at most one earlier dial that is slow.
 *
 * A dial is slow once it has exceeded its `openingTimeout`. It may be stuck, so a new one starts. But on a network that
 * is merely slow, every new dial would time out too, so one slow dial is allowed to finish.
 */
export class Dialer {
  #failures = 0;
  #current: Session | undefined;
  #slow: Session | undefined;
  #backoffTimer: Timer;
  #dialedAt = -Infinity;
  #backoffMs = 0;

  constructor(
    private readonly init: Pick<ConnectionInit, 'maxBackoffMs' | 'isBackground' | 'shouldRedial'>,
    private readonly createSession: () => Session,
  ) {}

  /** How many dials have failed in a row. */
  get failures(): number {
    return this.#failures;
  }

  get current(): Session | undefined {
    return this.#current;
  }

  /** When the last dial began, by `performance.now()`. */
  get dialedAt(): number {
    return this.#dialedAt;
  }

  /**
   * When the next dial would start if the last one had failed at once, by `performance.now()`. Unlike the actual dial,
   * this time is not delayed by event-loop stalls.
   */
  get earliestRedialAt(): number {
    return this.#dialedAt + this.#backoffMs;
  }

  /** Starts a dial, unless one is running or scheduled. */
  dial(): void {
    if (this.#current !== undefined || this.#backoffTimer !== undefined) return;

    this.#dialedAt = performance.now();
    this.#current = this.createSession();
  }

  /** Schedules the next dial after a session has closed or a dial has timed out, unless `shouldRedial()` says no. */
  dialAfterBackoff(): void {
    const { maxBackoffMs = MAX_BACKOFF_MS, isBackground } = this.init;
    this.#backoffMs = Math.min(MIN_BACKOFF_MS * 2 ** this.#failures, maxBackoffMs) * (1 + Math.random() * JITTER);
    this.#failures += 1;
    this.#current = undefined;
    if (this.init.shouldRedial?.() === false) return;

    nativeClock.clearTimer(this.#backoffTimer);
    const redial = (): void => {
      this.#backoffTimer = undefined;
      this.dial();
    };
    this.#backoffTimer = nativeClock.setTimer(this.#backoffMs, redial, isBackground ? 'background' : 'process');
  }

  /** Allows a dial that has timed out to continue. Returns false if another slow dial is already continuing. */
  tryKeepSlow(session: Session): boolean {
    this.#slow ??= session;
    return this.#slow === session;
  }

  /** Forgets a slow dial that has failed, so that `tryKeepSlow()` can keep another one. */
  forgetSlow(session: Session): void {
    if (this.#slow === session) this.#slow = undefined;
  }

  /** Cancels all dials, except for the one that has just opened. */
  stop(opened?: Session): void {
    // Performance: each reply calls this method, and there is rarely a timer.
    if (this.#backoffTimer !== undefined) nativeClock.clearTimer(this.#backoffTimer);
    this.#backoffTimer = undefined;
    if (opened !== undefined) this.#failures = 0;

    if (this.#current !== opened) this.#current?.destroy();
    if (this.#slow !== opened) this.#slow?.destroy();
    this.#current = undefined;
    this.#slow = undefined;
  }
}
