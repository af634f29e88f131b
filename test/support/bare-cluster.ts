import { eventually } from './eventually.js';
import { HANG_TIMEOUT_MS } from './timeouts.mjs';
import { startRedis, type RedisServer } from './redis-server.js';

const SLOTS = Array.from({ length: 16_384 }, (_, slot) => slot);

/** Starts a one-server Cluster with all slots, by default on a free port. Works on Redis 6.2. `args` go to Redis. */
export async function startBareCluster(args: readonly string[] = [], port?: number): Promise<RedisServer> {
  // A lone node cannot learn its own address from other nodes, so pass it explicitly.
  const cluster = ['--cluster-enabled', 'yes', '--cluster-announce-ip', '127.0.0.1'];
  const server = await startRedis({ args: [...cluster, ...args], ...(port !== undefined && { port }) });
  await server.command('CLUSTER', 'ADDSLOTS', ...SLOTS);
  await eventually(
    async () => String(await server.command('CLUSTER', 'INFO')).includes('cluster_state:ok'),
    HANG_TIMEOUT_MS,
  );
  return server;
}
