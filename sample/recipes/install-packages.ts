import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';

/** Installs the packages that only this recipe needs, if it has a package.json. */
export function installPackagesOf(recipe: string): void {
  const cwd = join(import.meta.dirname, recipe);
  if (!existsSync(join(cwd, 'package.json'))) return;

  // Only the recipe's output goes to stdout.
  execFileSync('npm', ['install', '--no-audit', '--no-fund', '--loglevel=error'], { cwd, stdio: ['ignore', 2, 2] });
}
