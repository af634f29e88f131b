import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll } from '@jest/globals';
import { startProgram, type RunningProgram } from './run-program.js';

const TESTS = fileURLToPath(new URL('..', import.meta.url));
/** Compiled programs go inside `node_modules`, so that their package imports resolve. */
const CACHE = join(TESTS, '../node_modules/.cache');
const compiled = new Map<string, Promise<string>>();
let folder: string | undefined;

afterAll(() => {
  if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
});

/** Like `runProgram()`, but compiles the program only once, so that it starts faster. */
export async function runCompiled(path: string, env: Record<string, string> = {}): Promise<RunningProgram> {
  return startProgram(path, [await compileOnce(path)], env);
}

/** Bundles a program with its imports, except packages. Returns the bundle's path, valid until the spec file ends. */
export function compileOnce(path: string): Promise<string> {
  const file = compiled.get(path) ?? compile(path);
  compiled.set(path, file);
  return file;
}

async function compile(path: string): Promise<string> {
  mkdirSync(CACHE, { recursive: true });
  folder ??= mkdtempSync(join(CACHE, 'programs-'));
  const target = join(folder, path.replace(/^.*\/(.*)\.ts$/u, '$1.mjs'));
  await promisify(execFile)(process.execPath, [join(TESTS, 'support/compile-program.mjs'), join(TESTS, path), target]);
  return target;
}
