import { setTimeout as sleep } from 'node:timers/promises';
import { TooSlow, watchDelay } from './delay.js';

/** Shorter than the default `ttl`, so a lock that is left behind is found. */
const LIMIT_MS = 20_000;

/**
 * Calls `check` until it returns a truthy value, and returns that value. Fails after `timeoutMs` plus the time that the
 * machine has lost, with the last error of `check` as its cause.
 */
export async function eventually<T>(check: () => T | Promise<T>, timeoutMs = LIMIT_MS): Promise<T> {
  const begin = performance.now();
  const delay = watchDelay();
  let cause: unknown;
  try {
    do {
      try {
        const result = await check();
        if (result) return result;
        cause = undefined;
      } catch (error) {
        cause = error;
      }
      await sleep(5);
    } while (performance.now() - begin < delay.limit(timeoutMs, begin));
  } finally {
    delay.stop();
  }
  throw new TooSlow(`Not within ${timeoutMs} ms: ${check.toString()}`, { cause });
}
