import { spawnSync } from 'node:child_process';
import { accessSync, constants, statSync } from 'node:fs';
import { basename, delimiter, resolve } from 'node:path';

/** Ends a download that hangs. One that works takes seconds. */
const TIMEOUT_MS = 300_000;
const SHOWN_LINES = 5;

/** The path of the first of these programs that is on the `PATH`. */
export function findOnPath(names: readonly string[], env: NodeJS.ProcessEnv): string | undefined {
  const folders = (env.PATH ?? '').split(delimiter).filter((folder) => folder !== '');
  return names.flatMap((name) => folders.map((folder) => resolve(folder, name))).find(isExecutable);
}

export function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

/**
 * Runs a program to its end, and returns its output.
 *
 * @throws if it fails. The message has the last lines of its errors, without the credentials of a mirror or a proxy.
 */
export function run(
  program: string,
  args: readonly string[],
  options: { cwd?: string; env?: NodeJS.ProcessEnv } = {},
): string {
  const { status, signal, error, stdout, stderr } = spawnSync(program, args, {
    ...options,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: TIMEOUT_MS,
  });
  if (error !== undefined) throw new Error(`${basename(program)} did not finish: ${error.message}`);
  if (status === 0) return stdout;

  const lastLines = (stderr || stdout).trim().split('\n').slice(-SHOWN_LINES).join('\n');
  const details = lastLines.replace(/\/\/[^\s/]*@/g, '//');
  throw new Error(`${basename(program)} ended with ${signal ?? `exit code ${status}`}.\n${details}`.trim());
}
