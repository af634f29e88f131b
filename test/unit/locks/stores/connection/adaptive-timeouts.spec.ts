import { beforeEach, describe, expect, it } from '@jest/globals';
import { COMMAND_TIMEOUT_MS } from '../../../../../lib/api/constants.js';
import { DEFAULT_OPTIONS } from '../../../../../lib/locks/options/lock-options.js';
import { AdaptiveTimeouts } from '../../../../../lib/locks/stores/connection/adaptive-timeouts.js';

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

  it('outgrows a round trip of 2 s after four replies, however many commands are in flight', () => {
    exchange(2_000, 4);
    expect(timeouts.commandTimeout).toBeGreaterThan(2_000);
  });

  it('does not grow after one slow reply, so a dead socket is still found in time', () => {
    exchange(0.9 * COMMAND_TIMEOUT_MS);
    expect(timeouts.commandTimeout).toBe(COMMAND_TIMEOUT_MS);
  });

  it.each([1, 1_000])(
    'returns to normal with the next reply after a minute-long pause has delayed %d commands',
    (commands) => {
      exchange(60_000, commands);
      exchange(1);
      expect(timeouts.commandTimeout).toBe(COMMAND_TIMEOUT_MS);
    },
  );

  it('stays long on a slow network, although one reply is quick', () => {
    for (let reply = 0; reply < 30; reply += 1) exchange(2_000);
    exchange(1);
    expect(timeouts.commandTimeout).toBeGreaterThan(2_000);
  });

  it('keeps ahead of a burst that the server works off in 5 s, and returns to normal with the next reply', () => {
    for (let ms = 5; ms <= 5_000; ms += 5) {
      expect(timeouts.commandTimeout).toBeGreaterThan(ms);
      timeouts.recordRoundTrip(ms, now + ms);
    }
    now += 5_000;
    exchange(1);
    expect(timeouts.commandTimeout).toBe(COMMAND_TIMEOUT_MS);
  });

  it('stays below the default wait, even if each round trip takes 90 % of the current timeout', () => {
    for (let round = 0; round < 100; round += 1) exchange(0.9 * timeouts.commandTimeout, 100);
    expect(timeouts.commandTimeout).toBeLessThan(DEFAULT_OPTIONS.wait);
  });
});
