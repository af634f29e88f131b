import { setTimeout as sleep } from 'node:timers/promises';

/** Shorter than the default `ttl` of 30 s, so a test that waits for a leaked lock fails before the lock expires. */
const LIMIT_MS = 25_000;

/**
 * Calls `check` until it returns a truthy value, and returns that value. Fails after `timeoutMs`, with the last error
 * of `check` as its cause.
 */
export async function eventually<T>(check: () => T | Promise<T>, timeoutMs = LIMIT_MS): Promise<T> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const isLastCall = performance.now() >= deadline;
    let cause: unknown;
    try {
      const result = await check();
      if (result) return result;
    } catch (error) {
      cause = error;
    }

    if (isLastCall) throw new Error(`Not within ${timeoutMs} ms: ${check.toString()}`, { cause });
    await sleep(5);
  }
}
