import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { run } from './programs.js';
import type { Download, ServerSource } from './server-cache.js';

/** The program is in `redis-tools`. The package `redis-server` adds a link to it under the name that starts a server. */
const PACKAGES = ['redis-server', 'redis-tools'];

/** The system's hooks write to system folders. A file is needed, because `-o` cannot remove settings. */
const APT_CONF = `
#clear APT::Update::Pre-Invoke;
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
#clear APT::Update::Post-Invoke-Stats;
#clear APT::Install::Pre-Invoke;
#clear APT::Install::Post-Invoke-Success;
#clear AptCli::Hooks;
Acquire::Languages "none";
Debug::NoLocking "true";
`;

/**
 * The distribution's Redis, unpacked instead of installed. apt uses the system's mirrors and checks their signatures, but
 * keeps its lists, its cache and its logs in a private folder. No script of a package runs.
 */
export const DEBIAN_PACKAGE: ServerSource = {
  name: 'debian',
  description: "the distribution's package redis-server",
  tools: ['apt-get'],
  binary: 'redis-server',
  unpack(download) {
    const { target, scratch, env } = download;
    downloadPackages(download);
    for (const file of readdirSync(scratch).filter((name) => name.endsWith('.deb'))) {
      run('dpkg-deb', ['--extract', join(scratch, file), target], { env });
    }
    writeLauncher(target);
  },
};

/** Downloads Redis, and the libraries that it needs and the system lacks. */
function downloadPackages({ tool, scratch, env }: Download): void {
  for (const folder of ['lists/partial', 'archives/partial']) mkdirSync(join(scratch, folder), { recursive: true });
  writeFileSync(join(scratch, 'apt.conf'), APT_CONF);
  const folders = [`Dir::State::Lists=${join(scratch, 'lists')}`, `Dir::Cache=${scratch}`, `Dir::Log=${scratch}`];
  const settings = ['-q', '-c', join(scratch, 'apt.conf'), ...folders.flatMap((folder) => ['-o', folder])];
  const aptGet = (...args: string[]): string =>
    run(tool, [...settings, ...args], { cwd: scratch, env: { ...env, LC_ALL: 'C' } });

  // An update fails if any source fails, such as one of another vendor. That only matters if Redis is then missing.
  let updateFailure = '';
  try {
    aptGet('update', '-o', 'APT::Update::Error-Mode=any');
  } catch (error) {
    updateFailure = (error as Error).message;
  }

  try {
    const plan = aptGet('install', '--simulate', '--no-install-recommends', 'redis-tools');
    const missing = plan.match(/(?<=^Inst )\S+/gm) ?? [];
    aptGet('download', ...new Set([...PACKAGES, ...missing]));
  } catch (error) {
    throw new Error(`${updateFailure}\n${(error as Error).message}`.trim(), { cause: error });
  }
}

/** The launcher replaces itself with the server, so signals for its process reach the server. */
function writeLauncher(target: string): void {
  const files = readdirSync(target, { recursive: true, encoding: 'utf8' });
  const libraryFolders = new Set(files.filter((file) => /\.so(\.\d+)*$/.test(file)).map((file) => dirname(file)));
  const lines = [
    '#!/bin/sh',
    `root=\${0%/*}`,
    ...[...libraryFolders].map(
      (folder) => `export LD_LIBRARY_PATH="$root/${folder}\${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"`,
    ),
    'exec "$root/usr/bin/redis-server" "$@"',
  ];
  writeFileSync(join(target, DEBIAN_PACKAGE.binary), `${lines.join('\n')}\n`, { mode: 0o755 });
}
