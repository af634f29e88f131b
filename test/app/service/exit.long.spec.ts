import { expect, it } from '@jest/globals';
import { eventually } from '../../support/eventually.js';
import { startRedis } from '../../support/redis-server.js';
import { runProgram } from '../../support/run-program.js';
import { LONG_TIMEOUTS } from '../../support/timeouts.mjs';

it('process.exit() releases the locks of the process', async () => {
  const server = await startRedis();
  const OPTIONS = JSON.stringify({ connection: server.url, ...LONG_TIMEOUTS });
  const program = runProgram('app/service/programs/exit-on-signal.ts', { OPTIONS, LOCKS: '3' });
  await program.printed(/ready/u);
  expect(await server.command('KEYS', 'lock:key *')).toHaveLength(3);

  program.kill('SIGUSR2');

  expect(await program.exited).toEqual({ code: 0, signal: null });
  await eventually(async () => (await server.command('EXISTS', 'lock:key 0', 'lock:key 1', 'lock:key 2')) === 0);
});
