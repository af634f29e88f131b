import { readFile } from 'node:fs/promises';
import { expect, it } from '@jest/globals';
import { ACQUIRE } from '../../../lib/locks/stores/scripts/acquire.script.js';
import { runProgram } from '../../support/run-program.js';
import { readSurface } from './read-surface.js';

const written = await readFile(new URL('./surface.json', import.meta.url), 'utf8');

it('the public surface is that in surface.json. After a deliberate change: npm run surface, and a line in CHANGELOG.md', async () => {
  expect(await readSurface()).toBe(written);
});

it('print-lua.ts prints a script exactly as Redis gets it', async () => {
  const program = runProgram('package/surface/print-lua.ts', {}, 'acquire');
  expect(await program.exited).toMatchObject({ code: 0 });
  expect(program.output()).toBe(ACQUIRE.lua);
});
