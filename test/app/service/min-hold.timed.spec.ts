import { expect, it, jest } from '@jest/globals';
import { cleanUp } from '../../support/clean-up.js';
import { eventually } from '../../support/eventually.js';
import { startContext } from '../../support/nest-context.js';
import { startRedis } from '../../support/redis-server.js';

it('a key that minHold keeps taken stays taken, even if the wall clock is set forward', async () => {
  const server = await startRedis();
  const lock = { connection: server.url, keyPrefix: 'lock:', shutdownGrace: 0 };
  const [one, two] = [await startContext({ lock }), await startContext({ lock })];
  const begin = performance.now();
  const held = await one.locks.acquire('a', { minHold: 1_000 });
  const waiter = two.locks.acquire('a', { wait: 20_000 });
  await eventually(async () => (await one.locks.inspect('a'))?.waitingProcesses === 1);
  const wallClock = Date.now.bind(Date);
  const clock = jest.spyOn(Date, 'now').mockImplementation(() => wallClock() + 3_600_000);
  cleanUp(() => clock.mockRestore());
  await held.release();
  const next = await waiter;
  expect(performance.now() - begin).toBeGreaterThan(990);
  expect(next.waitedMs).toBeLessThan(20_000);
  await next.release();
});
