import { describe, expect, it } from '@jest/globals';
import { startBareCluster } from '../../support/bare-cluster.js';
import { Workers } from '../../chaos/harness/workers/workers.js';
import { eventually } from '../../support/eventually.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { startRedis } from '../../support/redis-server.js';

describe('a lock on several keys', () => {
  const start = (connection: string | { cluster: { port: number }[] }): Promise<NestContext> =>
    startContext({ lock: { connection, keyPrefix: 'lock:' } });

  it('does not starve beside crowds of other processes on each of its keys', async () => {
    const server = await startRedis();
    const workers = new Workers();
    const crowd = { callers: 3, wait: HANG_TIMEOUT_MS };
    const crowds = [
      await workers.start(server.url, { ...crowd, key: 'a', holdMs: 5 }),
      await workers.start(server.url, { ...crowd, key: 'b', holdMs: 8 }),
    ];
    await eventually(() => crowds.every(({ got }) => got > 3), HANG_TIMEOUT_MS);
    const { locks } = await start(server.url);
    for (let times = 0; times < 3; times += 1)
      await (await locks.acquire(['a', 'b'], { wait: HANG_TIMEOUT_MS })).release();
    // The crowds still get their locks.
    const before = crowds.map(({ got }) => got);
    await eventually(() => crowds.every(({ got }, index) => got > (before[index] ?? NaN)), HANG_TIMEOUT_MS);
    expect(crowds.flatMap(({ failures }) => failures)).toEqual([]);
  });

  it('holds no key while it waits for another one in a different slot of a Cluster', async () => {
    const server = await startBareCluster();
    const connection = { cluster: [{ port: server.port }] };
    const [one, two] = [await start(connection), await start(connection)];
    const taken = await one.locks.acquire('b');
    const both = two.locks.acquire(['a', 'b'], { wait: HANG_TIMEOUT_MS });
    await eventually(async () => (await one.locks.inspect('b'))?.waitingProcesses === 1);
    expect(await one.locks.inspect('a')).toBeNull();
    await taken.release();
    const lock = await both;
    expect(await one.locks.tryAcquire(['a', 'b'])).toBeNull();
    expect(await lock.release()).toBe('released');
  });
});
