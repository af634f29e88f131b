import { beforeAll, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import type { Connection } from 'nestjs-redis-lock';
import { createCluster } from 'redis';
import { keyOf } from '../../../../lib/locks/stores/redis/redis-keys.js';
import { startBareCluster } from '../../../support/bare-cluster.js';
import { eventually } from '../../../support/eventually.js';
import { startFaultProxy, type FaultProxy } from '../../../support/fault-proxy.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';
import type { RedisServer } from '../../../support/redis-server.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';
import { useAppClient } from '../../../support/use-app-client.js';

const TERMS = { ttl: 60_000, wait: 60_000 };
/** The longest delay that killed processes may cause, plus time for one wake-up and one attempt. */
const FREE_MS = 2_000 + 100;
/** The number of killed waiters, as after a deploy in which all old processes were waiting. */
const KILLED = 5;
/** How many attempts the test observes. A waiting process makes one every one or two seconds. */
const QUESTIONS = 4;

describe('a process that waits for a lock on a Cluster', () => {
  let server: RedisServer;
  let proxy: FaultProxy;
  /** This client connects before the tests count connections. */
  let observer: Redis;

  beforeAll(async () => {
    server = await startBareCluster();
    proxy = await startFaultProxy(server.port);
    observer = useAppClient(new Redis(server.port));
  });

  const start = (connection: Connection): Promise<NestContext> =>
    startContext({ lock: { connection, keyPrefix: 'lock:', shutdownGrace: 0 } });
  const options = (): Connection => ({ cluster: [{ host: '127.0.0.1', port: server.port }] });

  it.each([
    ['the next caller', TERMS.wait, 0],
    ['a caller without a time limit, after a long hold,', Infinity, 2_000],
  ])(`costs %s at most two seconds if it was killed, even with others (${KILLED})`, async (_, wait, holdFor) => {
    const [holder, waiter] = [await start(options()), await start(options())];
    const lock = await holder.locks.acquire('a', TERMS);
    // Queue the killed processes. A Cluster node cannot tell whether they are still subscribed.
    const queue = keyOf({ clientPrefix: '', prefix: 'lock:' }, 'a', 'queue');
    for (let count = 1; count <= KILLED; count += 1)
      await server.command('ZADD', queue, count, `lock:inbox:cluster:killed-${count}`);
    const next = waiter.locks.acquire('a', { ...TERMS, wait });
    const isQueued = (entry: string): boolean => entry.startsWith('lock:');
    // Once the waiter is queued, it can be woken.
    await eventually(async () => {
      const queued = ((await server.command('ZRANGE', queue, 0, -1)) as string[]).filter(isQueued);
      return queued.length === KILLED + 1 && Date.now() >= lock.acquiredAt + holdFor;
    }, HANG_TIMEOUT_MS);
    await lock.release();
    const free = performance.now();
    await (await next).release();
    expect(performance.now() - free).toBeLessThan(FREE_MS);
  });

  const count = async (section: string, pattern: RegExp): Promise<number> =>
    Number(pattern.exec(await observer.info(section))?.[1] ?? 0);
  const opened = (): Promise<number> => count('stats', /total_connections_received:(\d+)/u);
  const asked = (): Promise<number> => count('commandstats', /cmdstat_evalsha:calls=(\d+)/u);
  const untilAsked = async (times: number): Promise<void> => {
    const before = await asked();
    await eventually(async () => (await asked()) >= before + times, HANG_TIMEOUT_MS);
  };

  it.each<[string, () => Connection]>([
    ['options', options],
    ['a Cluster of node-redis', () => createCluster({ rootNodes: [{ socket: { port: server.port } }] })],
    [
      'natMap',
      () => {
        const { hostname: host, port } = new URL(proxy.url);
        const place = { host, port: Number(port) };
        return { cluster: [place], options: { natMap: { [`${host}:${server.port}`]: place } } };
      },
    ],
  ])('opens no further connections (%s)', async (_, connect) => {
    const [holder, waiter] = [await start(connect()), await start(connect())];
    const lock = await holder.locks.acquire('b', TERMS);
    const next = waiter.locks.acquire('b', TERMS);
    await eventually(async () => (await holder.locks.inspect('b'))?.waitingProcesses === 1, HANG_TIMEOUT_MS);
    // After two attempts, the waiter has opened all of its connections.
    await untilAsked(2);
    // A brief server stall makes the module open another connection, so the measurement may be repeated.
    await eventually(async () => {
      const before = await opened();
      await untilAsked(QUESTIONS);
      return (await opened()) === before;
    });
    await lock.release();
    await (await next).release();
  });
});
