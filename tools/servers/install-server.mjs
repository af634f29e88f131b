import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { CONDA_FORGE } from '../redis-server/conda-forge.ts';
import { findOnPath, run } from '../redis-server/programs.ts';

/** Packages of conda-forge. Each version is a prefix: the newest release that begins with it is installed. */
export const SERVERS = [
  { name: 'Redis', program: 'redis-server', version: '6.2' },
  { name: 'Redis', program: 'redis-server', version: '7.0' },
  { name: 'Redis', program: 'redis-server', version: '7.2' },
  { name: 'Redis', program: 'redis-server', version: '7.4' },
  { name: 'Redis', program: 'redis-server', version: '8' },
  { name: 'Valkey', program: 'valkey-server', version: '9' },
];

/** Installs a server into a folder of its own below `cache`, unless it is there already. Returns the path of its program. */
export function installServer({ program, version }, cache) {
  const prefix = join(cache, `${program}-${version}`);
  const binary = join(prefix, 'bin', program);
  if (existsSync(binary)) return binary;

  const tool = findOnPath(CONDA_FORGE.tools, process.env);
  if (tool === undefined) {
    throw new Error(`None of ${CONDA_FORGE.tools.join(', ')} is on the PATH. Install one of them.`);
  }

  console.log(`Installing ${program} ${version} from conda-forge …`);
  // An interrupted installation leaves a folder that the tools refuse to use.
  rmSync(prefix, { recursive: true, force: true });
  const channels = ['--override-channels', '--channel', 'conda-forge'];
  run(tool, ['create', '--yes', '--quiet', '--prefix', prefix, ...channels, `${program}=${version}`]);
  return binary;
}
