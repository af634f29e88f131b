import { expect, it } from '@jest/globals';
import { startRedis } from '../../support/redis-server.js';
import { runProgram } from '../../support/run-program.js';

/** The expected outcomes of the calls that are under way when Redis is killed. */
const OUTCOMES = {
  acquire: ['rejected', 'rejected'],
  renew: 'unreachable',
  extend: 'LockBackendError',
  release: ['LockBackendError', 'LockBackendError'],
  'with-lock': 'result',
  'with-lock, sent': 'result',
  dispose: 'disposed',
  operator: ['LockBackendError', 'LockBackendError'],
};

it('a process whose Redis is killed ends by itself, without an unhandled rejection or a warning', async () => {
  const server = await startRedis();
  const program = runProgram('app/service/programs/redis-killed.ts', { REDIS_URL: server.url });
  await program.printed(/ready/);
  await server.stop('SIGKILL');
  program.kill('SIGUSR2');
  expect(await program.exited).toEqual({ code: 0, signal: null });
  expect(program.output()).not.toMatch(/unhandledRejection|uncaughtException|warning/);
  const [first, outcomes = '', ...last] = program.output().trim().split('\n');
  expect([first, ...last]).toEqual(['ready', 'closed', 'exit code 0']);
  expect(JSON.parse(outcomes)).toEqual(OUTCOMES);
});
