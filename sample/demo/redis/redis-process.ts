import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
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
}

/** A private Redis server on loopback, without persistence. It ends when this process ends, even by `kill -9`. */
export interface RedisProcess {
  readonly port: number;
  readonly url: string;
  readonly pid: number;
  /** The working folder, removed when the server ends. */
  readonly folder: string;
  /** Resolves when the server has ended, for whatever reason. */
  readonly exited: Promise<void>;
  /** Ends the server. If it still runs after three seconds, it gets `SIGKILL`. */
  stop(signal?: NodeJS.Signals): Promise<void>;
}

/** Starts a server and waits until it responds. */
export async function startRedisProcess({
  binary = requireRedisServer(),
  args = [],
  port,
}: RedisProcessOptions = {}): Promise<RedisProcess> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await launch(binary, port ?? (await freePort()), args);
    } catch (error) {
      // Another program may have taken the port before the server did.
      if (port !== undefined || attempt === ATTEMPTS || !String(error).includes('already in use')) throw error;
    }
  }
}

async function launch(binary: string, port: number, args: readonly string[]): Promise<RedisProcess> {
  const folder = await mkdtemp(join(tmpdir(), 'redis-'));
  const settings = ['--port', `${port}`, '--bind', '127.0.0.1', '--dir', folder, '--save', '', '--appendonly', 'no'];
  const removeFolder = (): Promise<void> => rm(folder, { recursive: true, force: true });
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
    child.kill('SIGCONT'); // A paused process does not handle SIGTERM.
    const killTimer = setTimeout(() => child.kill('SIGKILL'), STOP_MS);
    await exited.finally(() => clearTimeout(killTimer));
  };
  try {
    await untilAnsweredBy(pid, port, failed);
  } catch (error) {
    await stop('SIGKILL');
    throw error;
  }
  return { port, url: `redis://127.0.0.1:${port}`, pid, folder, exited, stop };
}
