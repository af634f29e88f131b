import { DEFAULT_WAIT_MS } from '../../redis-lock.constants.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import { steadyNow, type Timer } from '../time/clock.js';
import type { GiveUps } from './give-ups.js';
import { WARN_AFTER_MS } from './stuck-rule.js';
import type { WaitRequest } from './wait-request.js';
import type { WaiterQueue } from './waiter-queue.js';

const CHECK_INTERVAL_MS = 1_000;

/** How often the log may say that one listener is behind. */
const BEHIND_LOG_INTERVAL_MS = 600_000;

/** The callers of one key. */
export interface KeyQueue {
  readonly waiters: Pick<WaiterQueue, 'first' | 'size' | 'reason' | 'toArray'>;
  /** Rejects each waiter for which `errorOf` returns an error. */
  refuse(errorOf: (request: WaitRequest) => Error | undefined): void;
}

interface Backlog {
  readonly queue: KeyQueue;
  /** The caller that was first in the queue at the last check. */
  first: WaitRequest | undefined;
  /** Since when that caller has been first while Redis works, by `steadyNow()`. */
  since: number;
  /** When the stall was last reported to `GiveUps`, by `steadyNow()`. */
  reportedAt: number;
}

/**
 * Watches the keys for which listeners wait. Listeners never give up, so no error shows that their events pile up, and
 * the only sign of a stuck lock is a queue that does not move. The class logs the first, reports the second to
 * `GiveUps`, and ends waits that look like a deadlock.
 *
 * Its one timer only runs while listeners wait.
 */
export class Backlogs {
  readonly #backlogs = new Map<string, Backlog>();
  /** When the log last said that a listener is behind, by the listener's name. */
  readonly #loggedAt = new Map<string, number>();
  #timer: Timer;

  constructor(
    private readonly context: Pick<EngineContext, 'clock' | 'log'>,
    private readonly giveUps: GiveUps,
  ) {}

  /** Call it after a listener has joined the queue. */
  watch(key: string, queue: KeyQueue): void {
    if (this.#backlogs.get(key)?.queue === queue) return;

    const first = queue.waiters.first?.request;
    this.#backlogs.set(key, { queue, first, since: steadyNow(this.context.clock), reportedAt: -Infinity });
    this.#scheduleCheck();
  }

  /** Call it when no key has a caller, so that an idle engine has no timer. */
  clear(): void {
    if (this.#timer === undefined) return;

    this.context.clock.clearTimer(this.#timer);
    this.#timer = undefined;
    this.#backlogs.clear();
  }

  #scheduleCheck(): void {
    this.#timer ??= this.context.clock.setTimer(CHECK_INTERVAL_MS, () => this.#checkAll(), 'background', 'steady');
  }

  #checkAll(): void {
    const now = steadyNow(this.context.clock);
    this.#timer = undefined;

    for (const [key, backlog] of this.#backlogs) {
      const first = backlog.queue.waiters.first?.request;
      if (first === undefined) this.#backlogs.delete(key);
      else if (isMoving(backlog)) Object.assign(backlog, { first, since: now });
      else if (now - backlog.since >= DEFAULT_WAIT_MS) this.#onStalled(key, backlog, now);

      this.#warnIfBehind(key, backlog.queue, now);
    }
    if (this.#backlogs.size > 0) this.#scheduleCheck();
  }

  /** An outage has its own line in the log. A queue's jobs cannot be lost, so they may wait. */
  #warnIfBehind(key: string, { waiters }: KeyQueue, now: number): void {
    const request = waiters.first?.request;
    const listener = request?.options.listener?.target;
    if (request === undefined || listener === undefined || waiters.reason.kind === 'failure') return;
    if (request.options.isQueueJob === true) return;

    const ms = now - request.requestedAt;
    const isBehind = ms - (request.options.minHold ?? 0) >= DEFAULT_WAIT_MS;
    if (!isBehind || now - (this.#loggedAt.get(listener) ?? -Infinity) < BEHIND_LOG_INTERVAL_MS) return;

    this.#loggedAt.set(listener, now);
    this.context.log.listenerIsBehind({ listener, key, callers: waiters.size, ms });
  }

  #onStalled(key: string, backlog: Backlog, now: number): void {
    const { queue, since } = backlog;
    // `minHold` keeps the key taken on purpose.
    const stalledMsOf = ({ requestedAt, options }: WaitRequest): number =>
      now - Math.max(since, requestedAt) - (options.minHold ?? 0);

    const listeners = listenersIn(queue);
    const [oldest] = listeners;
    if (oldest === undefined) {
      this.#backlogs.delete(key);
      return;
    }

    // An ordinary caller would give up this often.
    if (now - backlog.reportedAt >= DEFAULT_WAIT_MS) {
      backlog.reportedAt = now;
      this.giveUps.onStalled(oldest, listeners.length, stalledMsOf(oldest) >= WARN_AFTER_MS);
    }
    queue.refuse((request) => request.options.listener?.refusalAfter(stalledMsOf(request), key));
  }
}

/** An outage counts as movement, because it says nothing about the holder. */
function isMoving({ queue: { waiters }, first }: Backlog): boolean {
  return waiters.first?.request !== first || waiters.reason.kind === 'failure';
}

function listenersIn({ waiters }: KeyQueue): WaitRequest[] {
  return waiters
    .toArray()
    .map(({ request }) => request)
    .filter(({ options }) => options.listener !== undefined);
}
