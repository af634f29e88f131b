import { beforeEach, describe, expect, it } from '@jest/globals';
import type { Lock, RedisLockService } from 'nestjs-redis-lock';
import { startIndependentServers } from '../../../chaos/harness/servers/independent-servers.js';
import { eventually } from '../../../support/eventually.js';
import { startContext } from '../../../support/nest-context.js';
import type { RedisServer } from '../../../support/redis-server.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';

/** A lock is on only two of three servers if its key was still taken on the third when the holder acquired it. */
describe('a lock on a bare majority', () => {
  let servers: readonly RedisServer[];
  let locks: RedisLockService;
  let lock: Lock;

  const flush = (...indexes: number[]) =>
    Promise.all(indexes.map(async (index) => servers[index]?.command('FLUSHALL')));
  const exists = () => Promise.all(servers.map((server) => server.command('EXISTS', 'lock:k')));

  beforeEach(async () => {
    const { nodes, connection } = await startIndependentServers();
    servers = nodes;
    ({ locks } = await startContext({ lock: { connection, keyPrefix: 'lock:', shutdownGrace: 0 } }));
    lock = await locks.acquire('k', { ttl: HANG_TIMEOUT_MS });
    // The process renews its leases once it has subscribed. Wait for that, or the renewal could undo the DEL below.
    for (const server of servers)
      await eventually(async () => ((await server.command('PUBSUB', 'CHANNELS')) as string[]).length > 0);
    await eventually(async () => {
      await lock.extend();
      return !(await exists()).includes(0);
    });
    await servers[2]?.command('DEL', 'lock:k');
  });

  it('is released as usual after one of its servers has lost its data', async () => {
    await flush(0);
    expect(await lock.release()).toBe('released');
    expect(lock.signal.aborted).toBe(false);
  });

  it('moves to the free server with the next renewal after one of its servers has lost its data', async () => {
    await flush(0);
    await eventually(() => lock.extend().then(() => true));
    expect(lock.isHeld).toBe(true);
    expect(await exists()).toEqual([0, 1, 1]);
  });

  it('is released without waiting for the server that has lost its data to get a new node ID', async () => {
    await flush(0);
    await servers[0]?.command('CONFIG', 'RESETSTAT');
    // Wait until the process has noticed that the server has no node ID. It only assigns a new ID five seconds later.
    await eventually(async () => {
      await locks.withLock('other', () => undefined);
      return String(await servers[0]?.command('INFO', 'commandstats')).includes('cmdstat_get:');
    });
    await lock.release();
    expect(await servers[0]?.command('KEYS', '*')).toEqual([]);
  });

  it.each([[[0, 1]], [[0, 1, 2]]])(
    'is lost with the next renewal after the servers %j have lost their data',
    async (lost) => {
      await flush(...lost);
      await expect(lock.extend()).rejects.toMatchObject({ code: 'LOCK_LOST', reason: 'expired' });
    },
  );

  it('is reported as lost by its release after a majority has lost its data', async () => {
    await flush(0, 1);
    expect(await lock.release()).toBe('expired');
  });

  it('is lost if one of its servers has deleted it, because another caller may have had it since', async () => {
    await servers[0]?.command('DEL', 'lock:k');
    await expect(lock.extend()).rejects.toMatchObject({ code: 'LOCK_LOST', reason: 'expired' });
  });
});
