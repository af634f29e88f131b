import { expect, it } from '@jest/globals';
import { startRedis } from '../../support/redis-server.js';
import { runProgram } from '../../support/run-program.js';

interface Report {
  readonly before: object;
  readonly after: object;
  readonly timers: number;
  readonly bytesPerKey: number;
  readonly channels: number;
  readonly left: readonly string[];
}

it('60,000 keys and 10,000 callers that gave up leave no memory, timer, listener, connection, subscription or key', async () => {
  const server = await startRedis();
  const program = runProgram('app/service/programs/leaks.ts', { REDIS_URL: server.url });
  expect(await program.exited).toEqual({ code: 0, signal: null });
  const { before, after, timers, bytesPerKey, channels, left } = JSON.parse(program.output()) as Report;
  expect(after).toEqual(before);
  // Each of the two modules has one timer, which may still be set after its last alarm was cleared.
  expect(timers).toBeLessThanOrEqual(2);
  // A leak of one Map entry per key would exceed this.
  expect(bytesPerKey).toBeLessThan(32);
  // Each app has its own inbox channel, and both share a third.
  expect(channels).toBe(3);
  expect(left).toEqual([]);
});
