import { beforeEach, describe, expect, it } from '@jest/globals';
import { DEFAULT_OPTIONS } from '../../../../lib/options/lock-options.js';
import { COMMAND_TIMEOUT_MS } from '../../../../lib/redis-lock.constants.js';
import { AdaptiveTimeouts } from '../../../../lib/stores/connection/adaptive-timeouts.js';

describe('the default command timeout', () => {
  let timeouts: AdaptiveTimeouts;
  let now: number;

  /** Sends this many commands together, and gets their replies `ms` later. */
  const exchange = (ms: number, commands = 1): void => {
    now += ms;
    for (let count = 0; count < commands; count += 1) timeouts.recordRoundTrip(ms, now);
  };

  beforeEach(() => {
    timeouts = new AdaptiveTimeouts(undefined);
    now = 0;
    exchange(1);
  });

  it.each([1, 1_000])('outgrows a round trip of 2 s after two of them, with %d commands in flight', (commands) => {
    exchange(2_000, commands);
    exchange(2_000, commands);
    expect(timeouts.commandTimeout).toBeGreaterThan(2_000);
  });

  it.each([1, 1_000])(
    'hardly grows when a minute-long pause of Redis delays %d commands, and comes back',
    (commands) => {
      exchange(60_000, commands);
      expect(timeouts.commandTimeout).toBeLessThan(2.5 * COMMAND_TIMEOUT_MS);

      for (let reply = 0; reply < 3; reply += 1) exchange(1);
      expect(timeouts.commandTimeout).toBe(COMMAND_TIMEOUT_MS);
    },
  );

  it('keeps ahead of a burst that the server works off in 5 s, and comes back with the next reply', () => {
    for (let ms = 5; ms <= 5_000; ms += 5) {
      expect(timeouts.commandTimeout).toBeGreaterThan(ms);
      timeouts.recordRoundTrip(ms, now + ms);
    }
    now += 5_000;
    exchange(1);
    expect(timeouts.commandTimeout).toBe(COMMAND_TIMEOUT_MS);
  });

  it('stays below the default wait behind a queue that fills whatever time it gets', () => {
    for (let round = 0; round < 100; round += 1) exchange(0.9 * timeouts.commandTimeout, 100);
    expect(timeouts.commandTimeout).toBeLessThan(DEFAULT_OPTIONS.wait);
  });
});
