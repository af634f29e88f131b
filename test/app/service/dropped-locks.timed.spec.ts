import { expect, it } from '@jest/globals';
import { runProgram } from '../../support/run-program.js';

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
