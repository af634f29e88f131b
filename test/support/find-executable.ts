import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';

/** Finds a program: first by the environment variable, then in `paths`, then on the PATH. */
export function findExecutable(variable: string, name: string, paths: readonly string[] = []): string | undefined {
  const named = process.env[variable];
  if (named) return [named].find(isExecutable);
  const folders = (process.env.PATH ?? '').split(delimiter).filter((folder) => folder !== '');
  return [...paths, ...folders.map((folder) => join(folder, name))].find(isExecutable);
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
