import { requireRedisServer } from '../../sample/demo/redis/provide-redis-server.js';
import {
  startRedisProcess,
  type RedisProcess,
  type RedisProcessOptions,
} from '../../sample/demo/redis/redis-process.js';
import { cleanUp } from './clean-up.js';
import { noteStart } from './note-start.js';
import { sendCommand } from './send-command.js';

/** A real Redis server for one test or one suite. */
export interface RedisServer extends RedisProcess {
  /** Freezes the process. Its connections stay open, but it does not reply. */
  pause(): void;
  resume(): void;
  /** Sends one command over its own connection. */
  command(...args: [string, ...(string | number)[]]): Promise<unknown>;
}

/** Starts a server on a free port of loopback and waits until it replies. */
export async function startRedis(options: RedisProcessOptions = {}): Promise<RedisServer> {
  const binary = options.binary ?? requireRedisServer();
  const server = await startRedisProcess({ ...options, binary });
  cleanUp(() => server.stop('SIGKILL'));
  noteStart(binary);
  return {
    ...server,
    pause: () => void process.kill(server.pid, 'SIGSTOP'),
    resume: () => void process.kill(server.pid, 'SIGCONT'),
    command: (...args) => sendCommand(server.url, ...args),
  };
}
