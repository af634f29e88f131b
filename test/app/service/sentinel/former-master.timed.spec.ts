import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RedisLockService } from 'nestjs-redis-lock';
import { blockEventLoop } from '../../../support/block-event-loop.js';
import { eventually } from '../../../support/eventually.js';
import { startFakeSentinel, type FakeSentinel } from '../../../support/fake-sentinel.js';
import { startFaultProxy } from '../../../support/fault-proxy.js';
import { startContext } from '../../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../../support/redis-server.js';

/** Longer than a process may rely on what the Sentinels have said. */
const PAUSE_MS = 1_100;

/** Both servers accept writes, as they do for some seconds after a planned failover. */
let old: RedisServer;
let next: RedisServer;
let onNewMaster: RedisLockService;
let count = 0;

async function start(connection: object | string): Promise<RedisLockService> {
  const { locks } = await startContext({ lock: { connection, keyPrefix: 'lock:', shutdownGrace: 0 } });
  await locks.inspect('connect');
  return locks;
}

const behind = (...sentinels: readonly { readonly port: number }[]): Promise<RedisLockService> =>
  start({ name: 'main', sentinels: sentinels.map(({ port }) => ({ port })) });

const startSentinels = (length: number): Promise<FakeSentinel[]> =>
  Promise.all(Array.from({ length }, () => startFakeSentinel(old.port)));

/** Holds a new key on the new master. If `locks` is refused that key, it uses the new master too. */
async function isOnNewMaster(locks: RedisLockService): Promise<boolean> {
  const key = `order:${(count += 1)}`;
  const held = await onNewMaster.acquire(key);
  const second = await locks.tryAcquire(key);
  await Promise.all([held.release(), second?.release()]);
  return second === null;
}

beforeAll(async () => {
  [old, next] = await Promise.all([startRedis(), startRedis()]);
});
beforeEach(async () => {
  onNewMaster = await start(next.url);
});

describe.each(['with', 'without'])('%s the permission to read epochs, a process', (rights) => {
  let sentinels: [FakeSentinel, FakeSentinel, FakeSentinel];

  beforeEach(async () => {
    sentinels = (await startSentinels(3)) as typeof sentinels;
    if (rights === 'without') for (const sentinel of sentinels) sentinel.hideEpoch();
  });

  it('follows a failover that happened while its subscription was broken', async () => {
    const [sentinel] = sentinels;
    const locks = await behind(sentinel);
    await eventually(() => sentinel.listeners === 1);

    sentinel.cut();
    sentinel.learn(next.port);
    await eventually(() => isOnNewMaster(locks), 5_000);
  });

  it('gets no lock from the old master a second after a failover that was never announced', async () => {
    const [sentinel] = sentinels;
    const locks = await behind(sentinel);
    await eventually(() => sentinel.listeners === 1);

    sentinel.learn(next.port);
    await sleep(PAUSE_MS);
    expect(await isOnNewMaster(locks)).toBe(true);
  });

  it('gets no lock from the old master after a pause during its first dial', async () => {
    const [sentinel] = sentinels;
    let hasPaused = false;
    // `natMap` is called as soon as the Sentinel has named the master, so the pause happens there.
    const natMap = (): null => {
      if (!hasPaused) {
        sentinel.learn(next.port);
        blockEventLoop(PAUSE_MS);
      }
      hasPaused = true;
      return null;
    };

    const locks = await start({ name: 'main', sentinels: [{ port: sentinel.port }], natMap });
    expect(await isOnNewMaster(locks)).toBe(true);
  });

  it('starts on the new master although its first Sentinel is outdated', async () => {
    const [, ...informed] = sentinels;
    for (const sentinel of informed) sentinel.learn(next.port);
    const locks = await behind(...sentinels);
    await eventually(() => isOnNewMaster(locks), 5_000);
  });

  it('does not go back when only an outdated Sentinel still replies', async () => {
    const [informed, outdated] = sentinels;
    const locks = await behind(informed, outdated);
    await eventually(() => informed.listeners === 1);
    informed.announce(next.port);
    await eventually(() => isOnNewMaster(locks));

    informed.close();
    // Sentinels that can reach each other would have agreed well within these 6 s.
    blockEventLoop(6_000);
    expect(await isOnNewMaster(locks)).toBe(true);
  });

  it.each([
    ['the other two outvote it', 3],
    ['it ties with the only other one', 2],
  ])('stays when a Sentinel restarts with another master and an equal epoch, if %s', async (_, length) => {
    const [restarted] = sentinels;
    const proxy = await startFaultProxy(next.port);
    for (const sentinel of sentinels) sentinel.learn(Number(new URL(proxy.url).port), 0);
    const locks = await behind(...sentinels.slice(0, length));

    restarted.cut();
    restarted.learn(old.port, 0);
    await sleep(PAUSE_MS);
    for (let dials = 0; dials < 3; dials += 1) {
      expect(await isOnNewMaster(locks)).toBe(true);
      proxy.cut();
    }
  });

  it('follows Sentinels that have all been replaced, and have begun at epoch 0', async () => {
    for (const sentinel of sentinels) sentinel.learn(old.port, 7);
    const locks = await behind(...sentinels);

    for (const sentinel of sentinels) sentinel.learn(next.port, 0);
    await sleep(PAUSE_MS);
    await eventually(() => isOnNewMaster(locks), 5_000);
  });
});

it('a process believes the one Sentinel that knows a later epoch, even if only another one has named it', async () => {
  const informed = await startFakeSentinel(old.port);
  informed.learn(next.port);
  const outdated = await startFakeSentinel(old.port, 0, () => [informed]);
  expect(await isOnNewMaster(await behind(outdated))).toBe(true);
});

it('a process stays on the new master when a Sentinel restarts with its old settings', async () => {
  const [informed, restarted] = (await startSentinels(2)) as [FakeSentinel, FakeSentinel];
  for (const sentinel of [informed, restarted]) sentinel.learn(next.port, 1);
  const locks = await behind(restarted, informed);

  restarted.learn(old.port, 0);
  restarted.cut();
  blockEventLoop(PAUSE_MS);
  expect(await isOnNewMaster(locks)).toBe(true);
});

it('a process stays on the new master when its only seed restarts with old settings and without peers', async () => {
  const informed = await startFakeSentinel(old.port);
  const peers = [informed];
  const seed = await startFakeSentinel(old.port, 0, () => peers);
  for (const sentinel of [informed, seed]) sentinel.learn(next.port, 1);
  const locks = await behind(seed);

  peers.pop();
  seed.learn(old.port, 0);
  seed.cut();
  blockEventLoop(PAUSE_MS);
  expect(await isOnNewMaster(locks)).toBe(true);
});

it('a process waits for the slowest Sentinel, which alone knows of the failover', async () => {
  const [informed, ...outdated] = (await startSentinels(3)) as [FakeSentinel, FakeSentinel, FakeSentinel];
  const proxy = await startFaultProxy(informed.port);
  const locks = await behind({ port: Number(new URL(proxy.url).port) }, ...outdated);
  await eventually(() => informed.listeners === 1);

  proxy.delay(25);
  informed.learn(next.port);
  blockEventLoop(PAUSE_MS);
  expect(await isOnNewMaster(locks)).toBe(true);
});

it('a process forgets the epoch of a Sentinel from which the master was removed', async () => {
  const [removed, renewed] = (await startSentinels(2)) as [FakeSentinel, FakeSentinel];
  for (const sentinel of [removed, renewed]) sentinel.learn(old.port, 7);
  const locks = await behind(removed, renewed);

  removed.remove();
  renewed.learn(next.port, 0);
  blockEventLoop(PAUSE_MS);
  expect(await isOnNewMaster(locks)).toBe(true);
});

it('a busy process asks each Sentinel at most twice a second', async () => {
  const sentinel = await startFakeSentinel(old.port);
  const locks = await behind(sentinel);
  await eventually(() => sentinel.listeners === 1);
  const [since, before] = [performance.now(), sentinel.masterQueries];

  while (performance.now() - since < 2 * PAUSE_MS) await locks.withLock('a', () => undefined);
  // The 3 extra queries are the poll after subscribing, and two for a routine address check.
  expect(sentinel.masterQueries - before).toBeLessThanOrEqual((performance.now() - since) / 500 + 3);
});
