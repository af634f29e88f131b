import { afterEach, expect, it, jest } from '@jest/globals';
import { startRedis } from '../../support/redis-server.js';

/** Fakes the timers but not `nextTick()`, as Vitest does by default. */
const fakeTimers = () => jest.useFakeTimers({ doNotFake: ['nextTick'] });

// A setup file may fake the timers before the package loads. The package then keeps the fake `setImmediate()`.
fakeTimers();
const { startContext } = await import('../../support/nest-context.js');
jest.useRealTimers();

afterEach(() => void jest.useRealTimers());

it.each<[string, [string, ...string[]]]>([
  ['has the scripts', ['PING']],
  ['has lost the scripts', ['SCRIPT', 'FLUSH']],
])('concurrent callers get their locks while no timer fires, if Redis %s', async (_, command) => {
  const server = await startRedis();
  fakeTimers();
  const { locks } = await startContext({ lock: { connection: server.url } });
  await locks.withLock('connected', () => undefined);
  await server.command(...command);

  const held = await Promise.all(['a', 'b', 'c'].map((key) => locks.acquire(key)));

  expect(await Promise.all(held.map((lock) => lock.release()))).toEqual(['released', 'released', 'released']);
});
