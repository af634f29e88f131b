import { OwnRedis } from './own-redis.js';
import { ping } from './ping.js';
import { provideRedisServer } from '../../../tools/redis-server/provide-redis-server.js';

/** Where the sample keeps its locks. */
export interface Backend {
  /** `undefined`: no Redis, everything in memory. */
  readonly redisUrl: string | undefined;
  /** The server at `redisUrl`, if it was started for the sample. */
  readonly own: OwnRedis | undefined;
  /** A sentence for the terminal. */
  readonly description: string;
  close(): Promise<void>;
}

/** Uses `REDIS_URL` if it is set, else a private server if one is installed or can be downloaded, else memory. */
export async function openBackend(env: NodeJS.ProcessEnv = process.env): Promise<Backend> {
  if (env.REDIS_URL) return useGiven(env.REDIS_URL);
  const server = provideRedisServer({ env });
  return server.binary === undefined ? useMemory(server.problem) : startOwn(server.binary);
}

async function useGiven(redisUrl: string): Promise<Backend> {
  await ping(redisUrl);
  const description = `Using Redis at ${new URL(redisUrl).host}, which REDIS_URL names.`;
  return { redisUrl, own: undefined, description, close: () => Promise.resolve() };
}

async function startOwn(binary: string): Promise<Backend> {
  const own = await OwnRedis.start(binary);
  const description = `Started a private Redis on port ${own.port} (${binary}).`;
  return { redisUrl: own.url, own, description, close: () => own.close() };
}

function useMemory(problem: string): Backend {
  const description = [
    'NOTICE: there is no Redis server, so the locks are in memory and the shop runs as ONE process.',
    'The lock still works, but only Redis can share it between processes. To use a running server, set REDIS_URL.',
    problem,
    '',
  ].join('\n');
  return { redisUrl: undefined, own: undefined, description, close: () => Promise.resolve() };
}
