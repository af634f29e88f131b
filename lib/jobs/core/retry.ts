import type { Clock } from '../../engine/time/clock.js';
import type { AbortSignalLike } from '../../engine/util/cancellation-token.js';
import { LockBackendError } from '../../errors/lock-backend.error.js';

/** The delay after the first failure. It doubles up to the longest one. */
export const FIRST_RETRY_MS = 100;
const LONGEST_RETRY_MS = 2_000;

export interface Waiting {
  readonly clock: Clock;
  /** Ends the wait early. */
  readonly stop?: AbortSignalLike;
  readonly keepAlive: 'process' | 'background';
}

/**
 * Repeats `work` while Redis does not work. Rethrows the last `LockBackendError` if the next attempt would come after
 * `until`, in milliseconds since 1970, or if `stop` aborts.
 */
export async function retryUntil<T>(until: number, waiting: Waiting, work: () => Promise<T>): Promise<T> {
  for (let delay = FIRST_RETRY_MS; ; delay = nextRetryDelay(delay)) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof LockBackendError) || waiting.clock.epoch() + delay >= until) throw error;

      await sleep(delay, waiting);
      if (waiting.stop?.aborted === true) throw error;
    }
  }
}

export function nextRetryDelay(delay: number): number {
  return Math.min(2 * delay, LONGEST_RETRY_MS);
}

/** Resolves after `ms` milliseconds, or as soon as `stop` aborts. */
export function sleep(ms: number, { clock, stop, keepAlive }: Waiting): Promise<void> {
  if (stop?.aborted === true) return Promise.resolve();

  return new Promise((resolve) => {
    const wake = (): void => {
      clock.clearTimer(timer);
      stop?.removeEventListener('abort', wake);
      resolve();
    };
    const timer = clock.setTimer(ms, wake, keepAlive);
    stop?.addEventListener('abort', wake, { once: true });
  });
}
