import { expect, it } from '@jest/globals';
import { eventually } from '../../support/eventually.js';
import { startContext } from '../../support/nest-context.js';
import { runProgram } from '../../support/run-program.js';
import { uniqueKey } from '../../support/unique-key.js';

it('the command releases a lock of an app, whose holder is notified', async () => {
  const keyPrefix = `${uniqueKey('app')}:`;
  const { locks } = await startContext({ lock: { keyPrefix, shutdownGrace: 0 } });
  // The lease is so long that no renewal can notify the holder.
  const lock = await locks.acquire('order:1', { ttl: '1h' });

  const env = { REDIS_URL: process.env.TEST_REDIS_URL ?? '' };
  const command = runProgram('../lib/cli/main.ts', env, 'release', 'order:1', '--yes', '--json', '--prefix', keyPrefix);

  expect(await command.exited).toMatchObject({ code: 0 });
  expect(command.output()).toMatch(/"outcome": ?"released"/u);
  await eventually(() => lock.signal.aborted);
  expect(lock.signal.reason).toMatchObject({ reason: 'forced' });
});
