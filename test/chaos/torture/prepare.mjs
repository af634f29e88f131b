import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const PART = 'dist/esm';

// Only the table goes to stdout.
const run = (cwd, command, ...args) => execFileSync(command, args, { cwd, stdio: ['ignore', 2, 2] });

/** Builds the package as it was at a commit, with the tools of that time. */
function buildCommit(commit, folder) {
  run(ROOT, 'git', 'clone', '--quiet', '.', folder);
  run(folder, 'git', 'checkout', '--quiet', commit, '--');
  run(folder, 'npm', 'install', '--no-audit', '--no-fund');
  run(folder, 'npm', 'run', 'build');
}

/**
 * Copies the built package, because workers start during the whole run and another build must not change them. The
 * versions in `package` and `other`, each a folder or a commit, are copied too, so they use the same Nest and the same client.
 */
export function prepare(options) {
  const { 'no-build': isBuilt, package: version, other } = options;
  if (!isBuilt && version === undefined) run(ROOT, 'npm', 'run', 'build');
  const folder = mkdtempSync(join(tmpdir(), 'torture-'));
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));

  const copy = (source, name) => {
    const from = existsSync(source) ? source : join(folder, `${name}-commit`);
    if (from !== source) buildCommit(source, from);
    if (!existsSync(join(from, PART))) throw new Error(`No package was built in ${source}`);
    for (const part of ['package.json', PART]) cpSync(join(from, part), join(folder, name, part), { recursive: true });
    return join(folder, name, PART, 'index.js');
  };
  const library = copy(version ?? ROOT, 'package');
  return {
    library,
    otherLibrary: other === undefined ? library : copy(other, 'other'),
    remove: () => rmSync(folder, { recursive: true, force: true }),
  };
}
