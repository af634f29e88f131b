import { DEFAULT_WAIT_MS } from '../../../api/constants.js';
import { steadyNow, type Clock, type Timer } from '../../../util/time/clock.js';
import type { QueueListener } from './queue-listener.interface.js';
import type { WaitRequest } from './wait-request.js';
import type { WaiterQueue } from './waiter-queue.js';

const CHECK_INTERVAL_MS = 1_000;

/** The callers of one key. */
export interface KeyQueue {
  readonly waiters: Pick<WaiterQueue, 'first' | 'size' | 'reason' | 'toArray'>;
  /** Rejects each waiter for which `errorOf` returns an error. */
  refuse(errorOf: (request: WaitRequest) => Error | undefined): void;
}

interface Backlog {
  readonly key: string;
  readonly queue: KeyQueue;
  /** The caller that was first in the queue at the last check. */
  first: WaitRequest | undefined;
  /** Since when that caller has been first while Redis works, by `steadyNow()`. */
  since: number;
  /** When a stall was last reported, by `steadyNow()`. */
  reportedAt: number;
}

/**
 * Detects when event listeners, which wait without a deadline, are stuck in a key's queue. It measures how long the
 * same caller has been first in that queue, and rejects a listener if `WaitingListener.refusalAfter()` returns an error
 * for that time.
 *
 * One timer checks all queues, and only runs while listeners wait.
 */
export class Backlogs {
  readonly #backlogs = new Map<string, Backlog>();
  #timer: Timer;

  constructor(
    private readonly clock: Clock,
    private readonly listener: QueueListener,
  ) {}

  /** Call it after a listener has joined the queue. */
  watch(key: string, queue: KeyQueue): void {
    if (this.#backlogs.get(key)?.queue === queue) return;

    const first = queue.waiters.first?.request;
    this.#backlogs.set(key, { key, queue, first, since: steadyNow(this.clock), reportedAt: -Infinity });
    this.#scheduleCheck();
  }

  /** Call it when no key has a caller, so that an idle engine has no timer. */
  clear(): void {
    if (this.#timer === undefined) return;

    this.clock.clearTimer(this.#timer);
    this.#timer = undefined;
    this.#backlogs.clear();
  }

  #scheduleCheck(): void {
    this.#timer ??= this.clock.setTimer(CHECK_INTERVAL_MS, () => this.#checkAll(), 'background', 'steady');
  }

  #checkAll(): void {
    const now = steadyNow(this.clock);
    this.#timer = undefined;

    for (const [key, backlog] of this.#backlogs) {
      const first = backlog.queue.waiters.first?.request;
      if (first === undefined) this.#backlogs.delete(key);
      else if (isMoving(backlog)) Object.assign(backlog, { first, since: now });
      else if (now - backlog.since >= DEFAULT_WAIT_MS) this.#onStalled(backlog, now);

      this.#reportWait(backlog.queue, now);
    }
    if (this.#backlogs.size > 0) this.#scheduleCheck();
  }

  #reportWait({ waiters: { first, size, reason } }: KeyQueue, now: number): void {
    if (first !== undefined && reason.kind !== 'failure') this.listener.onStillWaiting(first.request, size, now);
  }

  #onStalled(backlog: Backlog, now: number): void {
    const { key, queue } = backlog;
    const listeners = listenersIn(queue);
    const [oldest] = listeners;
    if (oldest === undefined) {
      this.#backlogs.delete(key);
      return;
    }

    if (now - backlog.reportedAt >= DEFAULT_WAIT_MS) {
      backlog.reportedAt = now;
      this.listener.onStalled(oldest, listeners.length, stalledMsOf(oldest, backlog, now));
    }
    queue.refuse((request) => request.options.listener?.refusalAfter(stalledMsOf(request, backlog, now), key));
  }
}

/**
 * How long the queue has stood still for this caller. `minHold` keeps the key taken on purpose, so it does not count.
 */
function stalledMsOf({ requestedAt, options }: WaitRequest, { since }: Backlog, now: number): number {
  return now - Math.max(since, requestedAt) - (options.minHold ?? 0);
}

/**
 * True if the queue has a new first waiter since the last check. Also true while Redis is failing, because a queue that
 * stands still then is no sign of a stuck holder.
 */
function isMoving({ queue: { waiters }, first }: Backlog): boolean {
  return waiters.first?.request !== first || waiters.reason.kind === 'failure';
}

function listenersIn({ waiters }: KeyQueue): WaitRequest[] {
  return waiters
    .toArray()
    .map(({ request }) => request)
    .filter(({ options }) => options.listener !== undefined);
}
