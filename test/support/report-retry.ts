import { appendFileSync } from 'node:fs';

/** Prints why a test runs again, and notes it for the summary. A failure that a retry hides may be the only sign of a rare fault. */
export function reportRetry(test: string, cause: string, failures: readonly string[]): void {
  // Not `console`: jest would add a stack to it, and drops it with `--silent`.
  process.stderr.write(`RETRY of "${test}", because ${cause}:\n${failures.map((text) => `  ${text}\n`).join('')}`);

  const file = process.env.TEST_RETRIES;
  if (file !== undefined) appendFileSync(file, `${test}\n`);
}
