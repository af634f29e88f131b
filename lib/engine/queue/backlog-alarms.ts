import { DEFAULT_WAIT_MS } from '../../redis-lock.constants.js';
import type { LockLog } from '../context/lock-log.interface.js';
import { stalledMsOf, type Backlog, type BacklogListener, type Listeners } from './backlogs.js';
import type { GiveUps } from './give-ups.js';
import { WARN_AFTER_MS } from './stuck-rule.js';

/** How often the log may say that one listener is behind. */
const BEHIND_LOG_INTERVAL_MS = 600_000;

/**
 * Raises the alarms for waiting listeners. They never give up, so no error shows that their events pile up, and the only
 * sign of a stuck lock is a queue that does not move. The class logs the first, and reports the second to `GiveUps`.
 */
export class BacklogAlarms implements BacklogListener {
  /** When the log last said that a listener is behind, by the listener's name. */
  readonly #loggedAt = new Map<string, number>();
  /** When each stall was last reported. */
  readonly #reportedAt = new WeakMap<Backlog, number>();

  constructor(
    private readonly log: LockLog,
    private readonly giveUps: GiveUps,
  ) {}

  /** An outage has its own line in the log. A queue's jobs cannot be lost, so they may wait. */
  onChecked({ key, queue: { waiters } }: Backlog, now: number): void {
    const request = waiters.first?.request;
    const listener = request?.options.listener?.target;
    if (request === undefined || listener === undefined || waiters.reason.kind === 'failure') return;
    if (request.options.isQueueJob === true) return;

    const ms = now - request.requestedAt;
    const isBehind = ms - (request.options.minHold ?? 0) >= DEFAULT_WAIT_MS;
    if (!isBehind || now - (this.#loggedAt.get(listener) ?? -Infinity) < BEHIND_LOG_INTERVAL_MS) return;

    this.#loggedAt.set(listener, now);
    this.log.listenerIsBehind({ listener, key, callers: waiters.size, ms });
  }

  onStalled(backlog: Backlog, listeners: Listeners, now: number): void {
    // An ordinary caller would give up this often.
    if (now - (this.#reportedAt.get(backlog) ?? -Infinity) < DEFAULT_WAIT_MS) return;

    const [oldest] = listeners;
    this.#reportedAt.set(backlog, now);
    this.giveUps.onStalled(oldest, listeners.length, stalledMsOf(oldest, backlog, now) >= WARN_AFTER_MS);
  }
}
