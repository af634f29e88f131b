import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { freePort } from './free-port.js';
import { guard } from './guardian.js';
import { requireRedisServer } from './provide-redis-server.js';
import { spawnServer } from './spawn-server.js';
import { untilAnsweredBy } from './until-answered-by.js';

const STOP_MS = 3_000;
const ATTEMPTS = 5;

export interface RedisProcessOptions {
  /** Default: the one that `provideRedisServer()` finds. */
  readonly binary?: string | undefined;
  /** More command-line arguments for the server. */
  readonly args?: readonly string[];
  /** Default: a free one. */
  readonly port?: number;
  readonly password?: string | undefined;
  /** The server reads this file and works in its folder. Default: a temporary folder, removed when the server ends. */
  readonly configFile?: string;
}

/** A private Redis server on loopback, without persistence. It ends when this process ends, even by `kill -9`. */
export interface RedisProcess {
  readonly port: number;
  readonly url: string;
  readonly pid: number;
  /** Resolves when the server has ended, for whatever reason. */
  readonly exited: Promise<void>;
  /** Ends the server. If it still runs after three seconds, it gets `SIGKILL`. */
  stop(signal?: NodeJS.Signals): Promise<void>;
}

/** Starts a server and waits until it responds. */
export async function startRedisProcess(options: RedisProcessOptions = {}): Promise<RedisProcess> {
  const { binary = requireRedisServer(), port } = options;
  for (let attempt = 1; ; attempt++) {
    try {
      return await launch(binary, port ?? (await freePort()), options);
    } catch (error) {
      // Another program may have taken the port before the server did.
      if (port !== undefined || attempt === ATTEMPTS || !String(error).includes('already in use')) throw error;
    }
  }
}

async function launch(binary: string, port: number, options: RedisProcessOptions): Promise<RedisProcess> {
  const { args = [], password, configFile } = options;
  const folder = configFile ? dirname(configFile) : await mkdtemp(join(tmpdir(), 'redis-'));
  const removeFolder = async (): Promise<void> => {
    if (!configFile) await rm(folder, { recursive: true, force: true });
  };

  const url = `redis://${password ? `:${password}@` : ''}127.0.0.1:${port}`;
  const settings = ['--port', `${port}`, '--bind', '127.0.0.1', '--dir', folder, '--save', ''];
  if (password) settings.push('--requirepass', password);
  if (configFile) settings.unshift(configFile);

  const { child, pid, failed } = await spawnServer(binary, [...settings, ...args], join(folder, 'log')).catch(
    async (error: unknown) => {
      await removeFolder();
      throw error;
    },
  );
  const guardian = guard(pid, folder);
  const exited = failed.catch(() => guardian.kill('SIGKILL')).then(removeFolder);

  const stop = async (signal: NodeJS.Signals = 'SIGTERM'): Promise<void> => {
    child.kill(signal);
    child.kill('SIGCONT'); // A frozen process does not handle SIGTERM.
    const killTimer = setTimeout(() => child.kill('SIGKILL'), STOP_MS);
    await exited.finally(() => clearTimeout(killTimer));
  };
  try {
    await untilAnsweredBy(pid, url, failed);
  } catch (error) {
    await stop('SIGKILL');
    throw error;
  }
  return { port, url, pid, exited, stop };
}
