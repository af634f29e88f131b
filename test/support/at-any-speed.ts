import { expect } from '@jest/globals';
import { TooSlow, watchDelay, type Delay } from './delay.js';
import { reportRetry } from './report-retry.js';

const ATTEMPTS = 3;
const SLOWER = 4;

/**
 * Runs a test that can fail on a slow machine, because its leases end before they are renewed. `attempt` multiplies its
 * times by `scale`, which is 1 at first.
 *
 * Only two kinds of failure are retried: a check inside `ifFastEnough()`, and a timeout of `eventually()`. Even these
 * count if no step of `Delay` lost more than `bearable` milliseconds times the scale, and in the third attempt. Otherwise
 * the failure is printed and counted, and the next attempt has four times as long.
 *
 * Any other failure ends the test at once. Put checks of safety first, so that they also judge a slow attempt.
 *
 * @param urls - all servers that the test waits for
 */
export async function atAnySpeed(
  bearable: number,
  urls: readonly string[],
  attempt: (scale: number, delay: Delay) => Promise<void>,
): Promise<void> {
  for (let turn = 1, scale = 1; ; turn += 1, scale *= SLOWER) {
    const delay = watchDelay(...urls);
    try {
      return await attempt(scale, delay);
    } catch (error) {
      const { longest } = delay;
      const isExcused = error instanceof TooSlow && longest > bearable * scale;
      if (turn === ATTEMPTS || !isExcused) throw error;

      const cause = `the machine lost ${Math.round(longest)} ms in attempt ${turn} of ${ATTEMPTS}`;
      reportRetry(expect.getState().currentTestName ?? '', cause, String(error).split('\n'));
    } finally {
      delay.stop();
    }
  }
}

/** Runs checks that a slow machine may fail, such as "the lease was kept". Never put a check of safety in here. */
export function ifFastEnough(check: () => void): void {
  try {
    check();
  } catch (cause) {
    throw new TooSlow(String(cause), { cause });
  }
}
