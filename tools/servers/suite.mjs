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

/**
 * Runs the tests on one server. Files with failures run again, one after the other, because a busy machine may have caused
 * them. Returns how many tests passed, how many of those only in the second run, and the titles of those that failed twice.
 */
export async function testOn(binary, tests, scratch) {
  const first = await runJest(binary, tests, scratch);
  // Jest ignores a path that matches nothing if another one matches, so a renamed spec would drop out unnoticed.
  const unmatched = tests.filter((path) => !first.files.some((file) => file.includes(path)));
  if (unmatched.length > 0) throw new Error(`No spec matches ${unmatched.join(', ')}.`);

  if (first.failed.length === 0 && first.broken.length === 0) return { passed: first.passed, again: 0, failed: [] };
  const files = [...new Set([...first.failed.map(({ file }) => file), ...first.broken])];
  const second = await runJest(binary, ['--runInBand', ...files], scratch);
  const failed = [...second.failed.map(({ title }) => title), ...second.broken.map((file) => `${file} did not run`)];
  return {
    passed: first.passed + first.failed.length - second.failed.length,
    again: first.failed.length - second.failed.length,
    failed,
  };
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
  const all = testResults.flatMap(({ name, assertionResults }) =>
    assertionResults.map(({ status, fullName }) => ({ file: relative(ROOT, name), title: fullName, status })),
  );
  return {
    files: testResults.map(({ name }) => relative(ROOT, name)),
    passed: all.filter(({ status }) => status === 'passed').length,
    failed: all.filter(({ status }) => status === 'failed'),
    broken: testResults
      .filter(({ assertionResults, status }) => status === 'failed' && assertionResults.length === 0)
      .map(({ name }) => relative(ROOT, name)),
  };
}
