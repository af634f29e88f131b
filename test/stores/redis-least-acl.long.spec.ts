import { beforeAll } from '@jest/globals';
import type { LockStore } from '../../lib/locks/engine/store/lock-store.interface.js';
import { APP_CLIENTS } from '../support/app-clients.js';
import { startBareCluster } from '../support/bare-cluster.js';
import { clusterStoreOn } from '../support/cluster-store.js';
import { eventually } from '../support/eventually.js';
import { grant, LEAST_ACL, PASSWORD, urlFor } from '../support/least-acl.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { makeRedisStore } from '../support/redis-store.js';
import { AGED_TTL, describeLockStore, type StoreUnderTest } from './lock-store.js';

let server: RedisServer;
let cluster: RedisServer;

beforeAll(async () => {
  [server, cluster] = await Promise.all([startRedis(), startBareCluster()]);
  // `+scan` is added to the minimal permissions, because `scan()` needs it. No other method does.
  await grant(server, [...LEAST_ACL.server, '+scan']);
  await grant(cluster, [...LEAST_ACL.cluster, '+scan']);
});

/** Prepares a store with minimal permissions for the suite. `expire` and `age` change keys as an unrestricted user. */
function storeOn({ command }: RedisServer, store: LockStore, clientPrefix = ''): StoreUnderTest {
  return {
    store,
    expire: async (key) => {
      await command('PEXPIRE', `${clientPrefix}lock:${key}`, 1);
      await eventually(async () => (await command('EXISTS', `${clientPrefix}lock:${key}`)) === 0);
    },
    age: async (key) => void (await command('PEXPIRE', `${clientPrefix}lock:${key}`, AGED_TTL)),
  };
}

for (const [name, clientsOf] of Object.entries(APP_CLIENTS)) {
  describeLockStore(`RedisStore under the least permissions, with ${name}`, async () =>
    storeOn(server, makeRedisStore({ clients: clientsOf(urlFor(server)) })),
  );
}

/** Puts all keys into one slot, so one command can acquire several of them. */
const TAG = '{all}';

// `connection-option.spec.ts` checks that the module reads the same options from an app's Cluster client.
describeLockStore('RedisStore on a Cluster under the least permissions', async () => {
  const redisOptions = { username: 'locks', password: PASSWORD };
  const connection = { cluster: [{ port: cluster.port }], options: { keyPrefix: TAG, redisOptions } };
  return storeOn(cluster, clusterStoreOn(connection), TAG);
});
