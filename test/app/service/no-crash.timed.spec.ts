import { expect, it } from '@jest/globals';
import { startRedis } from '../../support/redis-server.js';
import { runProgram } from '../../support/run-program.js';

/** Of the calls that are under way when Redis is killed. */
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

it('a lock whose Lock object was dropped expires, and the log says where it was acquired', async () => {
  const program = runProgram('app/service/programs/dropped-locks.ts');
  expect(await program.exited).toEqual({ code: 0, signal: null });
  const { warnings, ...state } = JSON.parse(program.output()) as { warnings: string[] };
  expect(state).toEqual({
    ofNode: [],
    isHeld: true,
    reason: expect.stringMatching(/Lock "read" was lost: .* dropped its Lock object/u),
  });
  expect(warnings.sort()).toEqual([
    expect.stringMatching(/^Lock "acquired", acquired at forget \(.*dropped-locks\.ts:\d+:\d+\), was never released/u),
    expect.stringMatching(/^Lock "read by nobody else", acquired at forget /u),
    expect.stringMatching(/^Lock "read", acquired at forget /u),
    expect.stringMatching(/^Lock "shared with its caller", acquired at forget /u),
    expect.stringMatching(/^Lock "tried", acquired at forget \(.*dropped-locks\.ts:\d+:\d+\), was never released/u),
  ]);
});
