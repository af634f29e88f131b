// Node loads this file by itself, outside of jest's module system, so it needs a loader for TypeScript.
import '@swc-node/register/esm-register';

/**
 * Starts a Redis server for each worker of jest, so a spec can count its commands. use-own-server.ts sets
 * `TEST_REDIS_URL`. Specs that disturb their server start their own.
 */
export default async function globalSetup({ maxWorkers }) {
  const { requireRedisServer } = await import('../../tools/redis-server/provide-redis-server.ts');
  const { startRedis } = await import('./redis-server.ts');

  // The workers, and the processes that they start, use the same program without another search.
  process.env.REDIS_SERVER_BIN = requireRedisServer();
  console.log(`Starting Redis for the tests: ${process.env.REDIS_SERVER_BIN}`);

  globalThis.sharedRedis = await Promise.all(Array.from({ length: maxWorkers }, () => startRedis()));
  process.env.TEST_REDIS_URLS = globalThis.sharedRedis.map(({ url }) => url).join(' ');
}
