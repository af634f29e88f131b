import { expect } from '@jest/globals';
import { watchDelay, type Delay } from './delay.js';
import { reportRetry } from './report-retry.js';

const ATTEMPTS = 3;
const SLOWER = 4;

/** A failure that no delay explains. */
class Violation extends Error {}

/**
 * Runs a test that can fail on a slow machine, because its leases end before they are renewed. `attempt` multiplies its
 * times by `scale`, which is 1 at first.
 *
 * A failure counts if the machine was fast enough: no step of `Delay` lost more than `bearable` milliseconds times the
 * scale. Otherwise the failure is printed, and the next attempt has four times as long. The failure of the third attempt
 * always counts, and so does a failure of `always()`.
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
      const isExcused = longest > bearable * scale && !(error instanceof Violation);
      if (turn === ATTEMPTS || !isExcused) throw error;

      const cause = `the machine lost ${Math.round(longest)} ms in attempt ${turn} of ${ATTEMPTS}`;
      reportRetry(expect.getState().currentTestName ?? '', cause, String(error).split('\n'));
    } finally {
      delay.stop();
    }
  }
}

/** Runs checks that have to pass however slow the machine is, such as "one holder". `atAnySpeed()` never retries them. */
export function always(check: () => void): void {
  try {
    check();
  } catch (cause) {
    throw new Violation(`No delay explains this failure. ${String(cause)}`, { cause });
  }
}
