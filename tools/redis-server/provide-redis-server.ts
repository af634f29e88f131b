import { CONDA_FORGE } from './conda-forge.js';
import { DEBIAN_PACKAGE } from './debian-package.js';
import { howToInstallRedis } from './install-redis.js';
import { findOnPath, isExecutable } from './programs.js';
import { ServerCache } from './server-cache.js';
import { checkServer, OldServerError } from './server-version.js';

/** In the order in which they are tried. */
const SOURCES = [DEBIAN_PACKAGE, CONDA_FORGE];

const HOW_TO_GET_A_NEWER_ONE = [
  "This system's Redis is older than 6.2.",
  'Install micromamba, which can download a newer server, and try again. Or set REDIS_SERVER_BIN to the path of one.',
].join('\n');

export interface ProvideOptions {
  readonly env?: NodeJS.ProcessEnv;
  /** Default: `.cache/redis` in the checkout. */
  readonly cache?: ServerCache;
  /** Receives a line before each download, and the reason why a server is not used. Default: stderr. */
  readonly log?: (line: string) => void;
}

/** The path of a server, or a text that says why there is none and how to get one. */
export type ProvidedServer = { readonly binary: string } | { readonly binary: undefined; readonly problem: string };

/**
 * Finds a Redis or Valkey server for the sample and the tests, and downloads one if the machine has none. It needs no
 * root, and writes only to the cache. It blocks during a download.
 */
export function provideRedisServer(options: ProvideOptions = {}): ProvidedServer {
  const { env = process.env, cache = new ServerCache(), log = console.error } = options;

  // 1. The user's choice. Another server in its place would hide a typo.
  const named = env.REDIS_SERVER_BIN;
  if (named) {
    if (isExecutable(named)) return { binary: named };
    const problem = `REDIS_SERVER_BIN is "${named}", which is not an executable file. Correct it, or unset it.`;
    return { binary: undefined, problem };
  }

  // 2. A server that is installed.
  const failures: unknown[] = [];
  for (const name of ['redis-server', 'valkey-server']) {
    const binary = findOnPath([name], env);
    if (binary === undefined) continue;

    try {
      checkServer(binary);
      return { binary };
    } catch (error) {
      failures.push(error);
      log(`${binary} cannot be used. ${(error as Error).message}`);
    }
  }

  // 3. A server that was downloaded before.
  const cached = cache.find(SOURCES);
  if (cached !== undefined) return { binary: cached };

  // 4. A download. No source has a server for Windows.
  for (const source of process.platform === 'win32' ? [] : SOURCES) {
    const tool = findOnPath(source.tools, env);
    if (tool === undefined) continue;

    log(`The PATH has no usable Redis server. Downloading ${source.description} into ${cache.folder}, with ${tool}.`);
    try {
      return { binary: cache.download(source, tool, env) };
    } catch (error) {
      failures.push(error);
      log(`The download gave no usable server. ${(error as Error).message}`);
    }
  }

  const isTooOld = failures.some((error) => error instanceof OldServerError);
  const reason = 'The PATH has no usable redis-server or valkey-server, and none could be downloaded.';
  return { binary: undefined, problem: `${reason}\n${isTooOld ? HOW_TO_GET_A_NEWER_ONE : howToInstallRedis()}` };
}

/** Like `provideRedisServer()`, for callers that cannot do without a server. */
export function requireRedisServer(): string {
  const server = provideRedisServer();
  if (server.binary === undefined) throw new Error(server.problem);
  return server.binary;
}
