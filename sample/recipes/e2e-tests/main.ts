import { execFile } from 'node:child_process';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';

interface Report {
  readonly testResults: readonly { readonly assertionResults: readonly { readonly title: string }[] }[];
}

/** Runs the test as `npx jest` does. It does not use Redis. */
export async function show(_redisUrl: string, say: (line: string) => void): Promise<void> {
  // This repository's settings, without the servers that they start.
  const { default: settings } = (await import(pathToFileURL(resolve('jest.config.js')).href)) as {
    default: Record<string, unknown>;
  };
  const { transform, moduleNameMapper, extensionsToTreatAsEsm } = settings;
  const testMatch = ['<rootDir>/sample/recipes/e2e-tests/*.e2e-spec.ts'];
  const config = {
    rootDir: resolve(),
    roots: ['<rootDir>/sample', '<rootDir>/lib'],
    testMatch,
    transform,
    moduleNameMapper,
    extensionsToTreatAsEsm,
  };
  const jest = ['--experimental-vm-modules', '--no-warnings', 'node_modules/jest/bin/jest.js'];
  // Rejects when a test fails.
  const { stdout } = await promisify(execFile)(process.execPath, [
    ...jest,
    '--json',
    '--config',
    JSON.stringify(config),
  ]);
  const { testResults } = JSON.parse(stdout) as Report;
  for (const { title } of testResults.flatMap(({ assertionResults }) => assertionResults)) say(`✓ ${title}`);
}
