import { expect, it } from '@jest/globals';
import { freePort } from '../../tools/redis-server/free-port.js';
import { runProgram } from '../support/run-program.js';

/** With this many ports each, two processes that picked at random would have about nine in common. */
const COUNT = 300;

it('two processes never get the same port, although no server listens on it yet', async () => {
  const own = await Promise.all(Array.from({ length: COUNT }, freePort));

  const other = runProgram('tools/draw-ports.ts', {}, String(COUNT));
  const others = JSON.parse(await other.printed(/^\[.*\]$/mu)) as number[];

  expect(new Set([...own, ...others]).size).toBe(2 * COUNT);
});
