import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from '@jest/globals';
import { HEAVY_WORK_LIMIT_MS } from '../../support/timeouts.mjs';
import { RECORDS } from './records.js';

it.each([...RECORDS.keys()])(
  'the record of %s is what a build of that commit prints',
  async (commit) => {
    const { stdout } = await promisify(execFile)('npm', ['run', '-s', 'behaviour', '--', commit]);
    expect(stdout).toBe(RECORDS.get(commit));
  },
  HEAVY_WORK_LIMIT_MS,
);
