import { describe, expect, it } from '@jest/globals';
import type { Connection } from 'nestjs-redis-lock';
import { createCluster, createSentinel } from 'redis';
import { startBareCluster } from '../../support/bare-cluster.js';
import { eventually } from '../../support/eventually.js';
import { startFakeSentinel, type FakeSentinel } from '../../support/fake-sentinel.js';
import { startFaultProxy, type FaultProxy } from '../../support/fault-proxy.js';
import { startContext } from '../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { rejection } from '../../support/watch.js';

/** How long a lock may take after all servers were replaced, however often. */
const RECOVERY_MS = 1_000;
/** How long an idle app may take to notice that a server was replaced. */
const NOTICE_MS = 15_000;

type Place = { host: string; port: number };

/** Starts an app, calls `replace` while the app is idle, and checks how soon it gets a lock afterwards. */
async function checkRecovery(server: RedisServer, connection: Connection, replace: () => Promise<void>): Promise<void> {
  const { locks } = await startContext({ lock: { connection } });
  // Connect without a lock, because the app would repeat that lock's release on each new master.
  await locks.inspect('a');
  await replace();
  const begin = performance.now();
  await locks.withLock('a', () => undefined);
  expect(performance.now() - begin).toBeLessThan(RECOVERY_MS);
}

/** What a Cluster of one node answers to `CLUSTER SLOTS`. */
const slotsAt = (host: string | null, port: number) => [[0, 16_383, [host, port, 'id', ['ip', '127.0.0.1']]]];
const placeOf = ({ url }: FaultProxy): Place => ({ host: '127.0.0.1', port: Number(new URL(url).port) });

describe('locks come back at once after every server was replaced again and again while the app was idle,', () => {
  const onCluster = async (connect: (cluster: Place[]) => Connection): Promise<void> => {
    const server = await startBareCluster();
    const doors: FaultProxy[] = [];
    /** Gives the node a new address. The old addresses then announce the new one. */
    const move = async (): Promise<void> => {
      const door = await startFaultProxy(server.port);
      doors.push(door);
      for (const each of doors) each.replyWith(slotsAt('127.0.0.1', placeOf(door).port), 'slots');
    };
    await move();
    await checkRecovery(server, connect(doors.map(placeOf)), async () => {
      for (let turn = 0; turn < 3; turn += 1) {
        const last = doors.at(-1) as FaultProxy;
        await move();
        let isAsked = false;
        last.onCommand('slots', () => (isAsked = true));
        await eventually(() => isAsked && last.connections === 0, NOTICE_MS);
        last.set('black-hole');
      }
    });
  };
  const behindSentinels = async (connect: (sentinels: Place[]) => Connection): Promise<void> => {
    const server = await startRedis();
    const door = await startFaultProxy(server.port);
    const present: FakeSentinel[] = [];
    const add = async (): Promise<FakeSentinel> => {
      const sentinel = await startFakeSentinel(placeOf(door).port, 0, () => present);
      present.push(sentinel);
      return sentinel;
    };
    await add();
    await add();
    await checkRecovery(server, connect(present.map(({ host, port }) => ({ host, port }))), async () => {
      for (let turn = 0; turn < 10; turn += 1) {
        const next = await add();
        present.shift()?.vanish();
        await eventually(() => next.listeners === 1, NOTICE_MS);
      }
      door.cut();
    });
  };

  // The apps mostly wait, so each test runs them in parallel.
  it('on a Cluster', () =>
    Promise.all([
      onCluster((cluster) => ({ cluster })),
      onCluster((cluster) => createCluster({ rootNodes: cluster.map((socket) => ({ socket })) })),
    ]));

  it('behind Sentinels', () =>
    Promise.all([
      behindSentinels((sentinels) => ({ name: 'main', sentinels })),
      behindSentinels((sentinelRootNodes) => createSentinel({ name: 'main', sentinelRootNodes })),
    ]));
});

it.each([null, '', '?'])('a Cluster is used whose nodes report %j as their host', async (host) => {
  const server = await startBareCluster();
  const door = await startFaultProxy(server.port);
  const { port } = placeOf(door);
  door.replyWith(slotsAt(host, port), 'slots');
  const { locks } = await startContext({ lock: { connection: { cluster: [{ host: '127.0.0.1', port }] } } });
  expect(await locks.withLock('a', () => 'held')).toBe('held');
});

it('a server that refuses writes lists its locks, and gets a new connection once a second at most', async () => {
  const server: RedisServer = await startRedis();
  const { locks, log } = await startContext({ lock: { connection: server.url } });
  const connections = async (): Promise<number> =>
    Number(/total_connections_received:(\d+)/.exec(String(await server.command('INFO', 'stats')))?.[1]);
  const lock = await locks.acquire('a');
  await server.command('CONFIG', 'SET', 'min-replicas-to-write', '1');
  const [since, before] = [performance.now(), await connections()];
  const error = await rejection(locks.acquire('b', { backendWait: 3_000 }));
  expect(error).toMatchObject({ code: 'LOCK_BACKEND', message: expect.stringContaining('NOREPLICAS') });
  // Subtract the connection with which the test reads the count.
  expect((await connections()) - before - 1).toBeLessThanOrEqual(Math.ceil((performance.now() - since) / 1_000));
  const keys: string[] = [];
  for await (const { key } of locks.list()) keys.push(key);
  expect(keys).toEqual(['a']);
  expect(log.at('warn', 'error').join()).not.toContain('The connection to Redis failed');
  await server.command('CONFIG', 'SET', 'min-replicas-to-write', '0');
  await lock.release();
});
