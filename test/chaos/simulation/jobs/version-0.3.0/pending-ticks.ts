import { CancellationToken } from '../../../../../lib/engine/util/cancellation-token.js';
import type { Clock } from '../../../../../lib/engine/time/clock.js';
import { LockClosedError } from '../../../../../lib/errors/lock-closed.error.js';

/** The delay after the first failure. It doubles up to the longest one. */
const FIRST_RETRY_MS = 100;
const LONGEST_RETRY_MS = 2_000;

/**
 * The ticks that this process is working on. It cancels their waits when the app shuts down, and when a later tick of
 * the same job arrives, because only the latest tick is made up for.
 */
export class PendingTicks {
  readonly #byJob = new Map<string, Map<CancellationToken, number>>();
  #isClosed = false;

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** @param due - `undefined` for work that belongs to no tick, which only a shutdown cancels. */
  async track<T>(name: string, due: number | undefined, work: (stop: CancellationToken) => Promise<T>): Promise<T> {
    const pending = this.#byJob.get(name) ?? new Map<CancellationToken, number>();
    this.#byJob.set(name, pending);

    const stop = new CancellationToken();
    if (this.#isClosed) stop.cancel(new LockClosedError(name));
    for (const [other, otherDue] of pending) {
      if (due !== undefined && otherDue < due) other.cancel(new Error('A later tick has arrived.'));
    }

    pending.set(stop, due ?? Infinity);
    try {
      return await work(stop);
    } finally {
      pending.delete(stop);
      if (pending.size === 0) this.#byJob.delete(name);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const [name, pending] of this.#byJob) {
      for (const stop of pending.keys()) stop.cancel(new LockClosedError(name));
    }
  }
}

/** Milliseconds to sleep after an attempt has failed. The first attempt is round 0. */
export function retryDelay(round: number): number {
  return Math.min(FIRST_RETRY_MS * 2 ** round, LONGEST_RETRY_MS);
}

/** Resolves after `ms` milliseconds, or as soon as `stop` is cancelled. */
export function sleep(
  clock: Clock,
  ms: number,
  stop: CancellationToken,
  keepAlive: 'process' | 'background',
): Promise<void> {
  if (stop.aborted) return Promise.resolve();

  return new Promise((resolve) => {
    const wake = (): void => {
      clock.clearTimer(timer);
      stop.removeEventListener('abort', wake);
      resolve();
    };
    const timer = clock.setTimer(ms, wake, keepAlive);
    stop.addEventListener('abort', wake);
  });
}
