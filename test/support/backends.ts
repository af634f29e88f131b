import type { RedisLockModuleOptions } from 'nestjs-redis-lock';
import { startIndependentServers } from '../chaos/harness/servers/independent-servers.js';
import { startBareCluster } from './bare-cluster.js';

/** The backends that can store locks. Each function starts any servers it needs and returns the `connection` option. */
export const BACKENDS: Record<string, () => Promise<NonNullable<RedisLockModuleOptions['connection']>>> = {
  'one server': async () => process.env.TEST_REDIS_URL ?? '',
  'a quorum': async () => (await startIndependentServers()).connection,
  'a Cluster': async () => ({ cluster: [{ host: '127.0.0.1', port: (await startBareCluster()).port }] }),
  memory: async () => 'memory:',
};
