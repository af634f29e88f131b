import { beforeAll, describe, expect, it, jest } from '@jest/globals';
import { blockEventLoop } from '../../support/block-event-loop.js';
import { atAnySpeed, ifFastEnough } from '../../support/at-any-speed.js';
import { watchDelay, type Delay } from '../../support/delay.js';
import { eventually } from '../../support/eventually.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { rejection } from '../../support/watch.js';

const LOST_MS = 300;
/** How much longer than its timer a step may take. */
const TOLERANCE = 50;
const failure = new Error('of the test');

/** Time limits of tests depend on this. It must excuse the time that the machine and the server lose, and nothing else. */
describe('watchDelay()', () => {
  let server: RedisServer;
  let delay: Delay;

  beforeAll(async () => {
    // The retries below are deliberate, so the summary of the run must not count them.
    delete process.env.TEST_RETRIES;
    server = await startRedis();
  });

  /** The time since `from` that was not lost. */
  const workedSince = (from: number): number => performance.now() - from - delay.lost(from);

  it('counts the time for which the event loop was blocked', () => {
    delay = watchDelay();
    const begin = performance.now();
    blockEventLoop(LOST_MS);
    expect(delay.lost(begin)).toBeGreaterThan(LOST_MS - TOLERANCE);
    expect(delay.longest).toBeGreaterThan(LOST_MS - TOLERANCE);
    expect(delay.limit(1_000, begin)).toBeGreaterThan(1_000 + LOST_MS - TOLERANCE);
  });

  it('counts the time for which the server was silent', async () => {
    delay = watchDelay(server.url);
    const begin = performance.now();
    await eventually(() => workedSince(begin) > 50);
    server.pause();
    const paused = performance.now();
    // The delay begins with the next PING.
    await eventually(() => performance.now() - paused > LOST_MS);
    expect(workedSince(paused)).toBeLessThan(LOST_MS / 2);
    server.resume();
    const resumed = performance.now();
    await eventually(() => workedSince(resumed) > 50);
  });

  it.each([
    ['at once if the machine was fast enough', 0, 3_600_000, [1]],
    ['at the third attempt if it never was', LOST_MS, 0, [1, 4, 16]],
  ])('atAnySpeed() reports a failure of ifFastEnough() %s', async (_, blockedMs, bearable, tried) => {
    delay = watchDelay();
    const scales: number[] = [];
    const attempt = async (scale: number): Promise<void> => {
      scales.push(scale);
      blockEventLoop(blockedMs);
      ifFastEnough(() => {
        throw failure;
      });
    };
    const write = jest.spyOn(process.stderr, 'write').mockReturnValue(true);
    const error = await rejection(atAnySpeed(bearable, [], attempt));
    const printed = write.mock.calls.map(([text]) => text);
    write.mockRestore();

    expect(error.cause).toBe(failure);
    expect(scales).toEqual(tried);
    expect(printed).toEqual(tried.slice(1).map(() => expect.stringMatching(/^RETRY of .*atAnySpeed.*\n {2}Error/u)));
  });

  it('atAnySpeed() does not retry any other failure, however slow the machine was', async () => {
    delay = watchDelay();
    let attempts = 0;
    const attempt = async (): Promise<void> => {
      attempts += 1;
      blockEventLoop(LOST_MS);
      expect(['one holder', 'another holder']).toHaveLength(1);
    };
    await expect(atAnySpeed(0, [], attempt)).rejects.toThrow('another holder');
    expect(attempts).toBe(1);
  });
});
