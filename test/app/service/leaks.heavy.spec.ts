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
  // The clocks of the two modules have one timer each, which may still be set although its alarm was cleared.
  expect(timers).toBeLessThanOrEqual(2);
  // Less than one entry of a Map.
  expect(bytesPerKey).toBeLessThan(32);
  // One for each app, and one for both.
  expect(channels).toBe(3);
  expect(left).toEqual([]);
});
