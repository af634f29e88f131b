import { beforeEach, describe, it } from '@jest/globals';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { startBareCluster } from '../../support/bare-cluster.js';
import { eventually } from '../../support/eventually.js';
import { startFakeSentinel } from '../../support/fake-sentinel.js';
import { startContext } from '../../support/nest-context.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { startRedis, type RedisServer } from '../../support/redis-server.js';

const throws = (): never => {
  throw new Error('a strategy with a fault');
};

/**
 * Options that may suit other commands, but would end the connection or change replies that locks depend on.
 * `single.faults.spec.ts` tries more of them.
 */
const OPTIONS: Record<string, object> = {
  'a retryStrategy that gives up': { retryStrategy: () => null },
  'a retryStrategy that returns undefined': { retryStrategy: () => undefined },
  'a retryStrategy that throws': { retryStrategy: throws },
  'a retryStrategy of an hour': { retryStrategy: () => 3_600_000 },
  'no retryStrategy': { retryStrategy: null },
  'no retries of a request': { maxRetriesPerRequest: 0 },
  'a reconnectOnError that throws': { reconnectOnError: throws },
  'a reconnectOnError that always reconnects': { reconnectOnError: () => 2 },
  'no ready check': { enableReadyCheck: false },
  'numbers as strings': { stringNumbers: true },
  'objects for maps': { replyMapping: 'resp3' },
  'the older protocol': { protocol: 2 },
  'a short commandTimeout': { commandTimeout: 1 },
  'a read-only connection': { readOnly: true },
  'an eager connection': { lazyConnect: false },
};

/** Lets apps with these connections lose their server. They have to lock again as soon as it is back. */
async function loseServer(connections: readonly object[], start: () => Promise<RedisServer>): Promise<void> {
  const server = await start();
  const contexts = await Promise.all(
    connections.map((connection) => startContext({ lock: { connection, shutdownGrace: 0 } })),
  );
  const untilLocking = (isWanted: boolean): Promise<unknown> =>
    Promise.all(
      contexts.map(({ locks }) =>
        eventually(async () => {
          const attempt = locks.withLock('a', { wait: 1_000, backendWait: 0 }, () => true);
          return (await attempt.catch(() => false)) === isWanted;
        }, HANG_TIMEOUT_MS),
      ),
    );
  await untilLocking(true);
  await server.stop('SIGKILL');
  await untilLocking(false);
  await start();
  await untilLocking(true);
}

describe('a connection that the module makes recovers from an outage', () => {
  let port: number;

  beforeEach(async () => {
    port = await freePort();
  });

  it('whatever the options of the client', () =>
    loseServer(
      Object.values(OPTIONS).map((options) => ({ host: '127.0.0.1', port, ...options })),
      () => startRedis({ port }),
    ));

  it('behind Sentinels', async () => {
    const place = { sentinels: [{ host: '127.0.0.1', port: await freePort() }], name: 'main' };
    const strategies = [null, throws, () => null].map((strategy) => ({
      retryStrategy: strategy,
      sentinelRetryStrategy: strategy,
      sentinelReconnectStrategy: strategy,
    }));
    await loseServer(
      [...strategies, { role: 'slave' }].map((options) => ({ ...place, ...options })),
      async () => {
        const server = await startRedis({ port });
        const sentinel = await startFakeSentinel(port, place.sentinels[0]?.port);
        void server.exited.then(() => sentinel.close());
        return server;
      },
    );
  });

  it('to a Cluster', () => {
    const strategies = [null, throws, () => null, () => 3_600_000];
    const others = {
      enableOfflineQueue: false,
      enableAutoPipelining: true,
      scaleReads: 'all',
      redisOptions: { stringNumbers: true },
    };
    return loseServer(
      [...strategies.map((clusterRetryStrategy) => ({ clusterRetryStrategy })), others].map((options) => ({
        ...{ cluster: [port], options },
      })),
      () => startBareCluster([], port),
    );
  });
});
