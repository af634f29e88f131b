import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { setTimeout as sleep } from 'node:timers/promises';
import { blockEventLoop } from '../../../support/block-event-loop.js';
import { eventually } from '../../../support/eventually.js';
import { startFakeSentinel, type FakeSentinel } from '../../../support/fake-sentinel.js';
import { startContext } from '../../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../../support/redis-server.js';
import { watch } from '../../../support/watch.js';

/** Long enough for the process to suspect that it has missed a failover. */
const PAUSE_MS = 1_100;

describe('a process behind Sentinel that is paused', () => {
  let master: RedisServer;
  let next: RedisServer;
  let sentinel: FakeSentinel;
  let keyPrefix: string;
  let count = 0;

  const start = async (connection: object | string = { name: 'main', sentinels: [{ port: sentinel.port }] }) => {
    const { locks } = await startContext({ lock: { connection, keyPrefix, shutdownGrace: 0 } });
    await locks.withLock('connect', () => undefined);
    return locks;
  };

  beforeAll(async () => {
    [master, next] = await Promise.all([startRedis(), startRedis()]);
  });
  beforeEach(async () => {
    sentinel = await startFakeSentinel(master.port);
    keyPrefix = `paused-${(count += 1)}:`;
  });

  it.each(['close', 'vanish'] as const)('keeps and gets locks if the Sentinel does not reply: %s', async (fault) => {
    const locks = await start();
    const lock = await locks.acquire('a');
    sentinel[fault]();

    blockEventLoop(PAUSE_MS);
    await lock.extend();
    expect(await lock.release()).toBe('released');
    expect(await locks.withLock('a', { wait: 0 }, () => 'held')).toBe('held');
  });

  it('holds back a new lock while it waits for a Sentinel, but neither a renewal nor a release', async () => {
    const locks = await start();
    const lock = await locks.acquire('a');
    sentinel.vanish();

    blockEventLoop(PAUSE_MS);
    const other = watch(locks.acquire('b'));
    await lock.extend();
    await lock.release();
    expect(other.state).toBe('pending');

    await eventually(() => other.state === 'fulfilled');
    await other.value?.release();
  });

  it('connects to the master that a Sentinel has named before a long pause', async () => {
    const silent = await startFakeSentinel(master.port);
    silent.vanish();
    const connection = { name: 'main', sentinels: [{ port: sentinel.port }, { port: silent.port }] };
    const { locks } = await startContext({ lock: { connection, keyPrefix, shutdownGrace: 0 } });
    const call = locks.withLock('a', { wait: 0 }, () => 'held');

    // One Sentinel has replied by then, and the process still waits for the other one.
    await sleep(200);
    blockEventLoop(5 * PAUSE_MS);
    expect(await call).toBe('held');
  });

  it('gets a lock although it is paused again and again', async () => {
    const locks = await start();
    const held = watch(locks.withLock('a', { wait: Infinity, ttl: 60_000 }, () => 'held'));

    for (let pause = 0; pause < 15 && held.state === 'pending'; pause += 1) {
      blockEventLoop(PAUSE_MS);
      await sleep(2);
    }
    expect(held.value).toBe('held');
  });

  it.each(['before', 'after'])(
    'gets no lock from a former master, if it sends its attempt %s the pause',
    async (when) => {
      const [locks, other] = [await start(), await start(next.url)];
      const lock = await other.acquire('a');
      sentinel.learn(next.port);

      const early = when === 'before' ? locks.tryAcquire('a') : undefined;
      blockEventLoop(PAUSE_MS);
      expect(await (early ?? locks.tryAcquire('a'))).toBeNull();
      await lock.release();
    },
  );
});
