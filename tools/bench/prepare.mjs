import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';

const HERE = import.meta.dirname;
const ROOT = join(HERE, '../..');

const readJson = (path) => JSON.parse(readFileSync(path, 'utf8'));

/** The version of a package that the benchmarks load. */
export function installedVersion(name) {
  const path = [HERE, ROOT].map((folder) => join(folder, 'node_modules', name, 'package.json')).find(existsSync);
  return path && readJson(path).version.replace(/^v/u, '');
}

// Only the table goes to stdout.
const npm = (args, cwd) => execFileSync('npm', args, { cwd, stdio: ['ignore', 2, 2] });

/**
 * Builds the package, and copies it to the other libraries, so that it uses the same ioredis, and no build changes it during a
 * run. `needsRivals`: whether other libraries take part, which are installed first.
 */
export function prepare({ build, needsRivals }) {
  const wanted = Object.entries(readJson(join(HERE, 'package.json')).dependencies);
  // Some libraries declare older peer dependencies than they have here.
  if (needsRivals && !wanted.every(([name, version]) => installedVersion(name) === version))
    npm(['install', '--legacy-peer-deps', '--no-audit', '--no-fund'], HERE);
  if (build) npm(['run', 'build'], ROOT);
  copyBuild(ROOT, 'nestjs-redis-lock');
}

/** Installs the builds that `--before` names, and returns the folder and the package name of each. */
export function installClones(folders = []) {
  const clones = folders.map((folder, index) => ({ folder, name: `nestjs-redis-lock-before-${index}` }));
  for (const { folder, name } of clones) copyBuild(folder, name);
  return clones;
}

/** Installs the build of a clone under this name. */
function copyBuild(clone, name) {
  const target = join(HERE, 'node_modules', name);
  rmSync(target, { recursive: true, force: true });
  for (const path of ['package.json', 'dist/esm', 'dist/cjs'])
    cpSync(join(clone, path), join(target, path), { recursive: true });
}

/** Starts a Redis. `command()` sends it one command. */
export async function startServer(options) {
  await import('../typescript/register.js');
  const { startRedis } = await import('../../test/support/redis-server.ts');
  const server = await startRedis(options);
  const [, version] = /(?:redis|valkey)_version:(\S+)/u.exec(await server.command('INFO', 'server'));
  return { ...server, version };
}

/** How many commands the server has executed, those inside scripts included. */
export async function countCommands(server) {
  const [, count] = /total_commands_processed:(\d+)/u.exec(await server.command('INFO', 'stats'));
  return Number(count);
}
