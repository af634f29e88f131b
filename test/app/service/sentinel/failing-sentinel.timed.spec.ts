import { beforeAll, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis5';
import type { Connection } from 'nestjs-redis-lock';
import { freePort } from '../../../../tools/redis-server/free-port.js';
import { sentinelOfNodeRedis } from '../../../chaos/faults/support/kinds.js';
import { STARTS, type TopologyOf } from '../../../chaos/harness/servers/start-topology.js';
import { startContext } from '../../../support/nest-context.js';

/** The longest delay that a silent Sentinel may cause, plus time for one attempt. */
const SENTINEL_MS = 1_000 + 200;
const LONG_WAIT = { wait: 30_000, backendWait: 30_000 };

type Options = TopologyOf<'sentinel'>['connection'];

/** How an app is given its connection. */
const CLIENTS: Record<string, (options: Options) => Connection> = {
  options: (options) => options,
  'a client of ioredis 5': (options) => new Redis({ ...options, lazyConnect: true }),
  'a Sentinel of node-redis': sentinelOfNodeRedis,
};

describe('if the first Sentinel', () => {
  let topology: TopologyOf<'sentinel'>;

  beforeAll(async () => {
    topology = await STARTS.sentinel(5_000);
  });

  it.each(Object.entries(CLIENTS))(
    'is frozen, each connection takes a second longer, with %s',
    async (name, toClient) => {
      const [first] = topology.sentinels;
      const start = () =>
        startContext({ lock: { connection: toClient(topology.connection), keyPrefix: 'lock:', shutdownGrace: 0 } });
      const [holder, waiter] = [await start(), await start()];
      first?.freeze();
      try {
        const begin = performance.now();
        const lock = await holder.locks.acquire(name, LONG_WAIT);
        const next = waiter.locks.acquire(name, LONG_WAIT);
        // Three connections ask for the master, one after the other: the holder, the waiter, and the waiter's inbox.
        while ((await holder.locks.inspect(name))?.waitingProcesses !== 1)
          expect(performance.now() - begin).toBeLessThan(3 * SENTINEL_MS);
        await lock.release();
        await (await next).release();
        expect(performance.now() - begin).toBeLessThan(3 * SENTINEL_MS);
      } finally {
        first?.resume();
      }
    },
  );

  it('is dead, locks are not delayed', async () => {
    const { connection } = topology;
    const dead = { host: '127.0.0.1', port: await freePort() };
    const withDead = { ...connection, sentinels: [dead, ...connection.sentinels] };
    const { locks } = await startContext({ lock: { connection: withDead } });
    const begin = performance.now();
    await (await locks.acquire('a', LONG_WAIT)).release();
    expect(performance.now() - begin).toBeLessThan(SENTINEL_MS);
  });
});
