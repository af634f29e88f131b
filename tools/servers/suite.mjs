import { spawn } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { join, relative } from 'node:path';

const ROOT = join(import.meta.dirname, '../..');
const JEST = [
  '--experimental-vm-modules',
  '--no-warnings',
  'node_modules/jest/bin/jest.js',
  '--config',
  'test/all.config.js',
];

/** Runs the tests on one server. Returns how many passed, and the titles of those that failed. */
export async function testOn(binary, tests, scratch) {
  const { files, passed, failed, broken } = await runJest(binary, tests, scratch);
  // Jest ignores a path that matches nothing if another one matches, so a renamed spec would drop out unnoticed.
  const unmatched = tests.filter((path) => !files.some((file) => file.includes(path)));
  if (unmatched.length > 0) throw new Error(`No spec matches ${unmatched.join(', ')}.`);

  return { passed, failed: [...failed, ...broken.map((file) => `${file} did not run`)] };
}

async function runJest(binary, args, scratch) {
  const report = join(scratch, 'jest.json');
  rmSync(report, { force: true });
  const child = spawn(process.execPath, [...JEST, '--json', `--outputFile=${report}`, '--passWithNoTests', ...args], {
    cwd: ROOT,
    env: { ...process.env, REDIS_SERVER_BIN: binary },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  await new Promise((resolve) => child.once('close', resolve));
  const { testResults } = JSON.parse(readFileSync(report, 'utf8'));
  const all = testResults.flatMap(({ assertionResults }) => assertionResults);
  return {
    files: testResults.map(({ name }) => relative(ROOT, name)),
    passed: all.filter(({ status }) => status === 'passed').length,
    failed: all.filter(({ status }) => status === 'failed').map(({ fullName }) => fullName),
    broken: testResults
      .filter(({ assertionResults, status }) => status === 'failed' && assertionResults.length === 0)
      .map(({ name }) => relative(ROOT, name)),
  };
}
