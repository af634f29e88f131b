import { expect, it, jest } from '@jest/globals';

// The package keeps the `setImmediate()` that it finds when it loads. Vitest's fake timers replace that function, but
// not `process.nextTick()`, and a setup file may install them first.
jest.spyOn(globalThis, 'setImmediate').mockReturnValue(undefined as never);
const { startContext } = await import('../../support/nest-context.js');
const { startRedis } = await import('../../support/redis-server.js');

it.each([
  ['has the scripts', ['PING']],
  ['has lost the scripts', ['SCRIPT', 'FLUSH']],
])('concurrent callers get their locks although setImmediate() never calls back, if Redis %s', async (_, command) => {
  const server = await startRedis();
  // After half of this timeout, a new session would resend the commands that were never written.
  const { locks } = await startContext({ lock: { connection: server.url, commandTimeout: '1h' } });
  await locks.withLock('connected', () => undefined);
  await server.command(...(command as [string]));

  const held = await Promise.all(['a', 'b', 'c'].map((key) => locks.acquire(key)));

  expect(await Promise.all(held.map((lock) => lock.release()))).toEqual(['released', 'released', 'released']);
});
