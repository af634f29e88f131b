import { expect, it } from '@jest/globals';
import { runProgram } from '../../support/run-program.js';

it.each([
  ['nestjs-redis-lock', ['attempt', 'acquired', 'held', 'held', 'released']],
  ['', null],
])('NODE_DEBUG=%s prints what a process decides for a key: %j', async (debug, decisions) => {
  const { exited, output } = runProgram('app/service/programs/traced-lock.ts', { NODE_DEBUG: debug });
  await exited;
  expect(output().match(/(?<="order:7" )\w+/gu)).toEqual(decisions);
});
