import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { requireRedisServer } from '../../tools/redis-server/provide-redis-server.js';
import {
  startRedisProcess,
  type RedisProcess,
  type RedisProcessOptions,
} from '../../tools/redis-server/redis-process.js';
import { cleanUp } from './clean-up.js';
import { sendCommand } from './send-command.js';

/** Where Redis stores its snapshot, and its append-only data: a file before Redis 7.0, and a folder since. */
const DATA_PATHS = ['dump.rdb', 'appendonly.aof', 'appendonlydir'];

export interface RedisServerOptions extends Omit<RedisProcessOptions, 'configFile'> {
  /** Config file lines, which the server may rewrite, as in a failover. `args` instead apply anew at each restart. */
  readonly settings?: readonly string[];
}

/** A real Redis server for one test or suite. It keeps its port and files until `stop()`, so it can be restarted. */
export interface RedisServer extends RedisProcess {
  readonly host: string;
  readonly password: string | undefined;
  readonly state: 'running' | 'frozen' | 'dead';
  /** The path of the config file. A Sentinel also stores its state there. */
  readonly configFile: string;
  /** Sends one command over a new connection. Rejects if the server is frozen before it replies. */
  command(...args: [string, ...(string | number)[]]): Promise<unknown>;
  /** Freezes the process. Its connections stay open, but it does not reply. */
  freeze(): void;
  resume(): void;
  /** Kills the process with `SIGKILL`, and keeps its files. */
  kill(): Promise<void>;
  /** Kills the process if it still runs, and starts it again. Without persistence, it loses its data. */
  restart(): Promise<void>;
  /** Deletes a killed server's data files, so that it restarts without its data. */
  forget(): Promise<void>;
}

/** Starts a server on loopback and waits until it replies. `args: ['--sentinel']` makes it a Sentinel. */
export async function startRedis({
  binary = requireRedisServer(),
  settings = [],
  ...options
}: RedisServerOptions = {}): Promise<RedisServer> {
  const folder = await mkdtemp(join(tmpdir(), 'redis-'));
  const configFile = join(folder, 'redis.conf');
  await writeFile(configFile, settings.join('\n'));

  let state: RedisServer['state'];
  const launch = async (place?: { port: number }): Promise<RedisProcess> => {
    const launched = await startRedisProcess({ ...options, ...place, binary, configFile });
    state = 'running';
    void launched.exited.then(() => (state = 'dead'));
    return launched;
  };
  let current = await launch().catch(async (error: unknown) => {
    await remove(folder);
    throw error;
  });
  const { port, url } = current;
  /** The `reject` functions of the commands that are still waiting for a reply. */
  const unanswered = new Set<(error: Error) => void>();

  const server: RedisServer = {
    host: '127.0.0.1',
    port,
    password: options.password,
    url,
    configFile,
    get state() {
      return state;
    },
    get pid() {
      return current.pid;
    },
    get exited() {
      return current.exited;
    },
    command: (...args) =>
      new Promise((resolve, reject) => {
        unanswered.add(reject);
        sendCommand(url, ...args)
          .finally(() => unanswered.delete(reject))
          .then(resolve, reject);
      }),
    freeze() {
      if (state !== 'running') return;
      process.kill(current.pid, 'SIGSTOP');
      state = 'frozen';
      for (const reject of unanswered) reject(new Error('The server was frozen before it replied.'));
    },
    resume() {
      if (state !== 'frozen') return;
      process.kill(current.pid, 'SIGCONT');
      state = 'running';
    },
    kill: () => current.stop('SIGKILL'),
    async restart() {
      await server.kill();
      current = await launch({ port });
    },
    async forget() {
      for (const name of DATA_PATHS) await remove(join(folder, name));
    },
    async stop(signal = 'SIGKILL') {
      await current.stop(signal);
      await remove(folder);
    },
  };
  cleanUp(() => server.stop());
  return server;
}

const remove = (path: string): Promise<void> => rm(path, { recursive: true, force: true });
