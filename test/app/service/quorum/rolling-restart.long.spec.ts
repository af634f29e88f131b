import { describe, expect, it } from '@jest/globals';
import type { RedisLockService } from 'nestjs-redis-lock';
import { startIndependentServers } from '../../../chaos/harness/servers/independent-servers.js';
import { commandCounts, resetCommandCounts } from '../../../support/command-stats.js';
import { eventually } from '../../../support/eventually.js';
import { grant, LEAST_ACL, urlFor } from '../../../support/least-acl.js';
import { startContext } from '../../../support/nest-context.js';
import type { RedisServer } from '../../../support/redis-server.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';
import { uniqueKey } from '../../../support/unique-key.js';

const MARKER = 'lock:\u001fquorum';
const SHORTEST_MS = 30_000;
const HOUR_MS = 3_600_000;
const PATIENT = { backendWait: HANG_TIMEOUT_MS };

type Servers = readonly [RedisServer, RedisServer, RedisServer, ...RedisServer[]];

/** Apps log in with the least permissions. */
async function startServers(): Promise<Servers> {
  const { nodes } = await startIndependentServers();
  for (const node of nodes) await grant(node, LEAST_ACL.server);
  return nodes as Servers;
}

/** Starts an app that has used a lock, and waits until all servers know its `ttl`. */
async function startApp(servers: Servers, ttl = SHORTEST_MS): Promise<RedisLockService> {
  const connection = servers.map((server) => urlFor(server));
  const { locks } = await startContext({ lock: { connection, keyPrefix: 'lock:', shutdownGrace: 0 } });
  await locks.withLock(uniqueKey('first'), { ttl, ...PATIENT }, () => undefined);
  for (const server of servers) await eventually(async () => (await markerOf(server)).ttl >= ttl);
  return locks;
}

/** Reads the server's quarantine marker. On an empty server, its numbers are `NaN`. */
async function markerOf(server: RedisServer) {
  const [id, , opens, , ttl] = String(await server.command('GET', MARKER)).split(' ');
  return { id, opens: Number(opens), ttl: Number(ttl) };
}

/** Rewrites the server's marker, to simulate another process or the passing of time. */
async function setMarker(server: RedisServer, change: { opens?: number; ttl?: number }): Promise<void> {
  const { id, opens, ttl } = { ...(await markerOf(server)), ...change };
  await server.command('SET', MARKER, `${id} opens ${opens} ttl ${ttl}`);
}

const canLock = (locks: RedisLockService, key: string = uniqueKey('order')): Promise<boolean> =>
  locks.withLock(key, { wait: 0 }, () => true).catch(() => false);

/** Empties the server, lets the app find it, and resolves with the end of its quarantine. */
async function restart(server: RedisServer, locks: RedisLockService): Promise<number> {
  await server.command('FLUSHALL');
  await canLock(locks);
  return eventually(async () => (await markerOf(server)).opens);
}

/** Makes the server unreachable for apps, with all its data. Returns a function that ends this. */
async function cutOff(server: RedisServer): Promise<() => Promise<unknown>> {
  await server.command('ACL', 'SETUSER', 'locks', 'off');
  await server.command('CLIENT', 'KILL', 'USER', 'locks');
  return () => server.command('ACL', 'SETUSER', 'locks', 'on');
}

/** Waits until the server's marker says that its quarantine lasts for about another hour. */
const untilClosedForAnHour = (server: RedisServer): Promise<boolean> =>
  eventually(async () => (await markerOf(server)).opens > Date.now() + HOUR_MS - HANG_TIMEOUT_MS);

/** Matches any time within five seconds of `time`. */
const about = (time: number) => expect.closeTo(time, -4);

describe('a rolling restart, while the process with the longest lease is idle', () => {
  it('gives each server a quarantine of that length, also in the second round', async () => {
    const servers = await startServers();
    await startApp(servers, HOUR_MS);
    const busy = await startApp(servers);

    for (const server of [...servers, servers[0]]) {
      expect(await restart(server, busy)).toEqual(about(Date.now() + HOUR_MS));
      await setMarker(server, { opens: Date.now() });
    }
  });
});

describe('servers that have forgotten the longest lease of a process', () => {
  /** Each way to take a key for an hour. */
  const USES: Record<string, (locks: RedisLockService) => Promise<unknown>> = {
    ttl: (locks) => locks.acquire('render', { ttl: HOUR_MS, wait: 0, ...PATIENT }),
    'extend()': async (locks) => (await locks.acquire('render', PATIENT)).extend(HOUR_MS),
    minHold: (locks) => locks.withLock('render', { minHold: HOUR_MS, ...PATIENT }, () => undefined),
  };

  /** Starts servers whose markers do not have the longest lease. */
  async function startForgetful() {
    const servers = await startServers();
    const idle = await startApp(servers, HOUR_MS);
    const busy = await startApp(servers);
    for (const server of servers) await setMarker(server, { ttl: SHORTEST_MS });
    return { servers, idle, busy };
  }

  it.each(Object.keys(USES))('learn it from its next %s, and the next quarantine outlasts that lease', async (use) => {
    const { servers, idle, busy } = await startForgetful();
    await USES[use]?.(idle);

    for (const server of servers) await eventually(async () => (await markerOf(server)).ttl > SHORTEST_MS);
    expect(await restart(servers[0], busy)).toEqual(about(Date.now() + HOUR_MS));
  });

  it('learn it from a caller that has waited in the queue', async () => {
    const { servers, idle, busy } = await startForgetful();
    const first = await busy.acquire('render', PATIENT);
    const waiting = idle.acquire('render', { ttl: HOUR_MS, wait: HANG_TIMEOUT_MS });
    await eventually(async () => (await busy.inspect('render'))?.waitingProcesses === 1);
    for (const server of servers) await setMarker(server, { ttl: SHORTEST_MS });
    await first.release();
    await waiting;

    expect(await restart(servers[0], busy)).toEqual(about(Date.now() + HOUR_MS));
  });

  it('learn it from an extension although their memory is full', async () => {
    const { servers, idle } = await startForgetful();
    const lock = await idle.acquire('render', PATIENT);
    for (const server of servers) await server.command('CONFIG', 'SET', 'maxmemory', '1');
    await lock.extend(HOUR_MS);

    for (const server of servers) await eventually(async () => (await markerOf(server)).ttl === HOUR_MS);
  });
});

describe('a quarantine', () => {
  it('gets longer when the only server that knows of a long lease replies again', async () => {
    const servers = await startServers();
    const [emptied, knowing] = servers;
    const busy = await startApp(servers, HANG_TIMEOUT_MS);
    await setMarker(knowing, { ttl: HOUR_MS });
    const reconnect = await cutOff(knowing);

    // The unreachable server might be gone for good, so the other two set the quarantine without it.
    expect(await restart(emptied, busy)).toEqual(about(Date.now() + HANG_TIMEOUT_MS));
    await reconnect();

    await untilClosedForAnHour(emptied);
    expect(await markerOf(emptied)).toMatchObject({ ttl: HOUR_MS });
  });

  it('gets longer if another process, which knows of no long lease, assigns the ID first', async () => {
    const servers = await startServers();
    const [emptied, knowing] = servers;
    const busy = await startApp(servers);
    await setMarker(knowing, { ttl: HOUR_MS });

    await emptied.command('FLUSHALL');
    await resetCommandCounts(emptied.url);
    await canLock(busy);
    // Wait until the process polls for the server's ID. The first two scripts are only the attempt and its release.
    await eventually(async () => ((await commandCounts(emptied.url)).evalsha ?? 0) > 5);
    await emptied.command('SET', MARKER, `other opens ${Date.now() + HANG_TIMEOUT_MS} ttl ${SHORTEST_MS}`, 'NX');

    await untilClosedForAnHour(emptied);
  });

  it('outlasts a minHold that only a minority has stored, because the server had lost the lock', async () => {
    const servers = await startServers();
    const [emptied, free] = servers;
    const locks = await startApp(servers);
    const lock = await locks.acquire('daily', { ttl: HANG_TIMEOUT_MS, minHold: HOUR_MS, renew: false, ...PATIENT });
    for (const server of servers) await eventually(async () => (await server.command('EXISTS', 'lock:daily')) === 1);
    // The process renews its leases once it has subscribed. Wait for that, or the renewal could undo the DELs below.
    for (const server of servers)
      await eventually(async () => ((await server.command('PUBSUB', 'CHANNELS')) as string[]).length > 0);
    await lock.extend();

    // The lock is on a bare majority, as it is after the restart of another server.
    await free.command('DEL', 'lock:daily');
    await emptied.command('DEL', 'lock:daily');
    await setMarker(emptied, { opens: Date.now() + HANG_TIMEOUT_MS });
    expect(await lock.release()).toBe('released');

    await untilClosedForAnHour(emptied);
    expect(await canLock(locks, 'daily')).toBe(false);
  });

  it('does not get longer for leases that begin after the server has lost its data', async () => {
    const servers = await startServers();
    const locks = await startApp(servers);
    const end = await restart(servers[0], locks);

    await locks.withLock('render', { ttl: HOUR_MS, minHold: 2 * HOUR_MS, ...PATIENT }, () => undefined);

    await eventually(async () => (await markerOf(servers[0])).ttl > HOUR_MS);
    expect(await markerOf(servers[0])).toMatchObject({ opens: end });
  });
});
