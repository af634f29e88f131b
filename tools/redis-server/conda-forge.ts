import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { run } from './programs.js';
import type { ServerSource } from './server-cache.js';

/** Valkey from conda-forge, and from no other channel. */
export const CONDA_FORGE: ServerSource = {
  name: 'conda-forge',
  description: "conda-forge's package valkey-server",
  tools: ['micromamba', 'mamba', 'conda'],
  binary: 'bin/valkey-server',
  unpack({ tool, target, scratch, env }) {
    const channels = ['--override-channels', '--channel', 'conda-forge'];
    run(tool, ['create', '--yes', '--quiet', '--prefix', target, ...channels, 'valkey-server'], {
      cwd: scratch,
      env: { ...userSettings(env), ...env, ...privateFolders(scratch) },
    });
  },
};

/** These tools keep packages and a list of environments in the user's home, so they get another home. */
function privateFolders(scratch: string): NodeJS.ProcessEnv {
  return {
    HOME: scratch,
    XDG_CACHE_HOME: join(scratch, 'cache'),
    XDG_DATA_HOME: join(scratch, 'data'),
    MAMBA_ROOT_PREFIX: join(scratch, 'mamba'),
    CONDA_PKGS_DIRS: join(scratch, 'packages'),
  };
}

/** The settings in the real home still apply, because they may name a proxy or a mirror. */
function userSettings(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const home = env.HOME ?? homedir();
  const files = Object.entries({ CONDARC: join(home, '.condarc'), MAMBARC: join(home, '.mambarc') });
  return Object.fromEntries(files.filter(([, file]) => existsSync(file)));
}
