// Node loads this file directly, outside Jest's module system, so it needs its own TypeScript loader.
import '../../tools/typescript/register.js';

/**
 * Starts one Redis server per Jest worker, so that a spec can count its own commands. use-own-server.ts puts the
 * worker's URL in `TEST_REDIS_URL`. Specs that disrupt a server start their own.
 */
export default async function globalSetup({ maxWorkers }) {
  const { requireRedisServer } = await import('../../tools/redis-server/provide-redis-server.ts');
  const { startRedis } = await import('./redis-server.ts');

  // Pass the path on through the environment, so that workers and their child processes need not search for it again.
  process.env.REDIS_SERVER_BIN = requireRedisServer();
  console.log(`Starting Redis for the tests: ${process.env.REDIS_SERVER_BIN}`);

  globalThis.sharedRedis = await Promise.all(Array.from({ length: maxWorkers }, () => startRedis()));
  process.env.TEST_REDIS_URLS = globalThis.sharedRedis.map(({ url }) => url).join(' ');
}
