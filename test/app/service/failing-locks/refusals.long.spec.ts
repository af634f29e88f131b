// Servers that refuse locks: the cases that do not fit into the table in `causes-and-topologies.browser.spec.ts`.
import { describe, expect, it, jest } from '@jest/globals';
import type { RedisLockModuleOptions } from 'nestjs-redis-lock';
import { RedisLockHealthIndicator } from 'nestjs-redis-lock/terminus';
import { HEALTH_KEY } from '../../../../lib/api/constants.js';
import { freePort } from '../../../../tools/redis-server/free-port.js';
import { startIndependentServers } from '../../../chaos/harness/servers/independent-servers.js';
import { startCluster } from '../../../chaos/harness/servers/redis-cluster.js';
import { STARTS } from '../../../chaos/harness/servers/start-topology.js';
import { startBareCluster } from '../../../support/bare-cluster.js';
import { clientsLike } from '../../../support/clients-like.js';
import { commandCounts, resetCommandCounts } from '../../../support/command-stats.js';
import { eventually } from '../../../support/eventually.js';
import { startFaultProxy } from '../../../support/fault-proxy.js';
import { startContext } from '../../../support/nest-context.js';
import { startRedis } from '../../../support/redis-server.js';
import { makeRedisStore } from '../../../support/redis-store.js';
import { stopsLocks, TROUBLES } from '../../../support/server-troubles.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';

const fillMemory = TROUBLES['full memory'].begin;

/** An ACL pattern for all locks whose keys do not begin with an x. */
const ALL_BUT_X = '~*lock:[^x]*';

async function startApp(lock: RedisLockModuleOptions) {
  const providers = [RedisLockHealthIndicator];
  const { app, locks, log } = await startContext({ lock: { keyPrefix: 'lock:', ...lock }, providers });
  const report = async () => (await app.get(RedisLockHealthIndicator).check('locks', { slow: HANG_TIMEOUT_MS })).locks;

  return {
    app,
    locks,
    report,
    health: async () => (await report()).status,
    tryLock: (key = 'a') => locks.withLock(key, { backendWait: 0 }, () => true).catch(() => false),
    warnings: () => log.at('warn', 'error'),
    ends: () => log.at('log').filter((line) => /grants locks again|is back/u.test(line)),
  };
}

describe('one server', () => {
  const seenByReads = ['full memory', 'too few replicas', 'a failed disk'] as const;

  it.each(seenByReads.filter((name) => stopsLocks(TROUBLES[name])))(
    'with %s makes a process degraded that needs no lock, and up with the first check after the repair',
    async (name) => {
      const server = await startRedis();
      const { health, report } = await startApp({ connection: server.url });
      expect(await health()).toBe('up');

      const repair = await TROUBLES[name].begin(server);
      expect(await report()).toMatchObject({ status: 'degraded', reasons: ['roundTrip'], code: 'LOCK_BACKEND' });

      await repair();
      expect(await health()).toBe('up');
      expect(await server.command('KEYS', '*trial*')).toEqual([]);
    },
  );

  it('that is healthy gets one script for each health check, and no write', async () => {
    const server = await startRedis();
    const { health } = await startApp({ connection: server.url });
    await health();

    await resetCommandCounts(server.url);
    expect([await health(), await health()]).toEqual(['up', 'up']);
    expect(await commandCounts(server.url)).toMatchObject({ evalsha: 2, get: 2 });
    expect(await server.command('INFO', 'persistence')).toContain('rdb_changes_since_last_save:0');
  });

  it('causes no alarm in a process that may only read, and does not lock', async () => {
    const server = await startRedis();
    await server.command('ACL', 'SETUSER', 'reader', 'on', '>secret', '~*', '+@read', '+@scripting');
    const { health, warnings } = await startApp({ connection: server.url.replace('//', '//reader:secret@') });

    expect([await health(), await health(), warnings()]).toEqual(['up', 'up', []]);
  });

  it('that alternately refuses and grants locks causes only a few log lines', async () => {
    const server = await startRedis();
    const { tryLock, warnings, ends } = await startApp({ connection: server.url });

    for (let turn = 0; turn < 10; turn += 1) {
      const repair = await fillMemory(server);
      expect(await tryLock()).toBe(false);
      await repair();
      await eventually(() => tryLock());
    }
    expect(warnings()).toEqual([expect.stringContaining('OOM'), expect.stringContaining('OOM')]);
    expect(ends()).toHaveLength(1);
  });

  it('that is full is not reported as repaired just because it confirms a lock that is already held', async () => {
    const server = await startRedis();
    const reports: unknown[] = [];
    const store = makeRedisStore({
      clients: clientsLike(server.url),
      commandTimeout: HANG_TIMEOUT_MS,
      onRefusal: (reason) => reports.push(reason),
    });
    // Repeating this attempt mimics a waiter for which Redis has already reserved or granted the lock.
    const own = { key: 'a', value: 'host:1:a#1', ttl: HANG_TIMEOUT_MS, tokens: 1 };
    await eventually(() => store.acquire(own));

    await fillMemory(server);
    await expect(store.acquire({ ...own, key: 'b' })).rejects.toThrow('OOM');
    expect(await store.acquire(own)).toMatchObject({ status: 'acquired' });

    await expect(store.checkGrants()).rejects.toThrow('OOM');
    expect(reports).toEqual([expect.any(Error)]);
  });

  // A reconnect is costly: the process renews all its leases, wakes all its waiters and reads the records of its jobs.
  it.each(seenByReads.filter((name) => stopsLocks(TROUBLES[name])))(
    'with %s keeps its connection through the trials of an idle process',
    async (name) => {
      const server = await startRedis();
      const onReconnect = jest.fn();
      const store = makeRedisStore({
        clients: clientsLike(server.url),
        commandTimeout: HANG_TIMEOUT_MS,
        recheckAfter: 3_600_000,
        onRefusal: () => undefined,
      });
      await store.inspect('a');
      store.onReconnect(onReconnect);

      await TROUBLES[name].begin(server);
      await store.inspect('a');
      await resetCommandCounts(server.url);
      // Wait for a second trial of whether locks work again. A trial runs one script, and at most two for permissions.
      await eventually(async () => {
        const { eval: texts = 0, evalsha: hashes = 0 } = await commandCounts(server.url);
        return texts + hashes > 3;
      });

      await expect(store.checkGrants()).rejects.toThrow();
      expect(onReconnect).not.toHaveBeenCalled();
    },
  );

  it('that forbids most keys is up again when it grants one', async () => {
    const server = await startRedis();
    // The health check may read its own key, but may not use the key with which it tests whether locks are granted.
    await server.command('ACL', 'SETUSER', 'default', 'resetkeys', '~*lock:a*', '~*lock:nestjs*[^l]');
    const { tryLock, health } = await startApp({ connection: server.url });

    expect([await tryLock('x'), await health()]).toEqual([false, 'degraded']);
    await eventually(async () => (await tryLock('a')) && (await health()) === 'up');
  });

  it('that has forbidden all keys is reported as repaired, although one key stays forbidden', async () => {
    const server = await startRedis();
    const { tryLock, warnings, ends } = await startApp({ connection: server.url });
    await tryLock();

    await server.command('ACL', 'SETUSER', 'default', 'resetkeys');
    await tryLock('x');
    await eventually(() => warnings().some((line) => line.includes('NOPERM')));
    expect(ends()).toEqual([]);

    await server.command('ACL', 'SETUSER', 'default', ALL_BUT_X);
    await eventually(() => ends().length > 0);
  });

  it('gets another log line if the cause of its refusals changes', async () => {
    const server = await startRedis();
    const { tryLock, warnings, ends } = await startApp({ connection: server.url });
    const freeMemory = await fillMemory(server);
    await tryLock();

    await TROUBLES['a missing right'].begin(server);
    await freeMemory();
    await eventually(() => warnings().length > 1);
    expect(warnings().slice(0, 2)).toEqual([expect.stringContaining('OOM'), expect.stringContaining('NOPERM')]);
    expect(ends()).toEqual([]);
  });

  it('with fewer replicas than minReplicas is degraded until one is back', async () => {
    const server = await startRedis({ settings: ['repl-diskless-sync-delay 0'] });
    const { tryLock, health, warnings, ends } = await startApp({ connection: server.url, minReplicas: 1 });

    expect([await tryLock(), await tryLock(), await health()]).toEqual([false, false, 'degraded']);
    expect(warnings()).toEqual([expect.stringContaining('lower minReplicas')]);

    await startRedis({ settings: [`replicaof 127.0.0.1 ${server.port}`] });
    await eventually(() => ends().length === 1);
    await eventually(async () => (await health()) === 'up');
  });

  it('that denies a right which only renewals need is degraded until it is granted', async () => {
    const server = await startRedis();
    await server.command('ACL', 'SETUSER', 'default', '-pexpire');
    const { tryLock, health, warnings } = await startApp({ connection: server.url });

    expect([await tryLock(), await health(), await health()]).toEqual([false, 'degraded', 'degraded']);
    expect(warnings()).toEqual([expect.stringContaining('+pexpire')]);

    await server.command('ACL', 'SETUSER', 'default', '+pexpire');
    expect(await health()).toBe('up');
  });

  it('that has refused SUBSCRIBE too gets the subscription after the repair, although the app is idle', async () => {
    const server = await startRedis();
    const proxy = await startFaultProxy(server.port);
    const { locks, report } = await startApp({ connection: proxy.url });
    await server.command('SET', 'lock:taken', 'a stranger');

    let subscriptions = 0;
    proxy.onCommand('subscribe', () => (subscriptions += 1));
    proxy.refuse('OOM command not allowed', 'subscribe');
    await locks.acquire('taken', { wait: 100 }).catch(() => undefined);
    // After this many refused subscriptions, an idle process stops retrying.
    await eventually(() => subscriptions >= 8);

    const repair = await fillMemory(server);
    expect((await report()).code).toBe('LOCK_BACKEND');
    proxy.refuse(undefined);
    await repair();

    await eventually(async () => ((await server.command('PUBSUB', 'CHANNELS')) as string[]).length > 0);
    await eventually(async () => (await report()).status === 'up');
  });

  it('with other data in the key of a lock gets one log line, and stays up', async () => {
    const server = await startRedis();
    await server.command('HSET', 'lock:cart', 'a', 'b');
    const { tryLock, health, warnings } = await startApp({ connection: server.url });

    expect([await tryLock('cart'), await tryLock('cart'), await health()]).toEqual([false, false, 'up']);
    expect(warnings()).toEqual([expect.stringMatching(/"cart".*WRONGTYPE/u)]);
  });
});

describe.each([
  ['one server', () => STARTS.single(), 1],
  ['a Cluster', () => startCluster({ replicas: 0 }), 1],
  ['a quorum', () => startIndependentServers(), 3],
] as const)('a key that is forbidden on %s', (_, start, lines) => {
  it('is logged once for each store, and harms neither the health check nor the locks beside it', async () => {
    const { nodes, connection } = await start();
    for (const node of nodes) await node.command('ACL', 'SETUSER', 'default', 'resetkeys', ALL_BUT_X);
    const { tryLock, health, warnings, ends } = await startApp({ connection });

    expect([await tryLock('x{tag}'), await health()]).toEqual([false, 'up']);
    for (let turn = 0; turn < 3; turn += 1) {
      expect(await Promise.all([tryLock('x{tag}'), tryLock(`${turn}{tag}`)])).toEqual([false, true]);
      await tryLock('x{tag}');
    }

    await eventually(() => warnings().length >= lines);
    expect(warnings()).toEqual(Array.from({ length: lines }, () => expect.stringMatching(/"x\{tag\}".*NOPERM/u)));
    expect(ends()).toEqual([]);
  });
});

describe('a Cluster', () => {
  it('is degraded while one master forbids all keys', async () => {
    const cluster = await startCluster({ replicas: 0 });
    const { tryLock, health } = await startApp({ connection: cluster.connection });
    const master = await cluster.ownerOf('lock:a');
    expect(master).not.toBe(await cluster.ownerOf(`lock:${HEALTH_KEY}`));
    await tryLock();

    await master.command('ACL', 'SETUSER', 'default', 'resetkeys');
    expect([await tryLock(), await health(), await health()]).toEqual([false, 'degraded', 'degraded']);
  });

  it('that was down when the app started is reported as back, although the app is idle', async () => {
    const node = await startBareCluster();
    const proxy = await startFaultProxy(node.port);
    proxy.leadTo(await freePort());
    const { health, warnings, ends } = await startApp({
      connection: { cluster: [{ host: '127.0.0.1', port: Number(new URL(proxy.url).port) }] },
    });
    await eventually(() => warnings().length === 1);

    proxy.leadTo(undefined);
    await eventually(() => ends().length === 1);
    expect(await health()).toBe('up');
  });

  it('is up again when a replica has replaced the master that refused', async () => {
    const cluster = await startCluster();
    const { tryLock, health, warnings } = await startApp({ connection: cluster.connection });
    const master = await cluster.ownerOf('lock:a');
    await fillMemory(master);
    expect([await tryLock(), await health()]).toEqual([false, 'degraded']);
    expect(warnings()).toEqual([expect.stringContaining(`:${master.port}`)]);

    await cluster.replace(master);
    await eventually(async () => (await health()) === 'up');
  });

  it('does not delay the health check while a trial waits for a slot that moves', async () => {
    const cluster = await startCluster({ replicas: 0 });
    const { app, tryLock, health } = await startApp({ connection: cluster.connection, commandTimeout: 3_600_000 });
    const master = await cluster.ownerOf('lock:a');
    const slot = Number(await master.command('CLUSTER', 'KEYSLOT', 'lock:a'));
    const target = await cluster.nodes.find((node) => node !== master)?.command('CLUSTER', 'MYID');

    const repair = await fillMemory(master);
    expect(await tryLock()).toBe(false);
    await master.command('CLUSTER', 'SETSLOT', slot, 'MIGRATING', String(target));
    await repair();
    const { locks } = await app.get(RedisLockHealthIndicator).check('locks', { slow: 50 });
    expect(locks).toMatchObject({ status: 'degraded', code: 'LOCK_BACKEND' });

    await master.command('CLUSTER', 'SETSLOT', slot, 'STABLE');
    await eventually(async () => (await health()) === 'up');
  });
});

describe('a quorum', () => {
  it('that is full before its first lock names the cause for each server', async () => {
    const { nodes, connection } = await startIndependentServers();
    await Promise.all(nodes.map(fillMemory));
    const { tryLock, warnings } = await startApp({ connection });

    expect(await tryLock()).toBe(false);
    await eventually(() => warnings().filter((line) => line.includes('OOM')).length === 3);
  });

  it('reports the end of a refusal to an idle process, although the repair has emptied the server', async () => {
    const { nodes, connection } = await startIndependentServers();
    const server = nodes[0]!;
    const { tryLock, warnings, ends } = await startApp({ connection });
    await eventually(async () => (await tryLock()) && (await server.command('EXISTS', 'lock:\u001fquorum')) === 1);

    const repair = await fillMemory(server);
    await tryLock();
    await eventually(() => warnings().length > 0);
    await server.command('FLUSHALL');
    await repair();

    await eventually(() => warnings().some((line) => line.includes('quarantine')));
    await server.command('SET', 'lock:\u001fquorum', `id0 opens ${Date.now()} ttl 30000`);
    await eventually(() => ends().length === 1);
  });

  it('reports the end of a quarantine to a process that may only read', async () => {
    const { nodes, connection } = await startIndependentServers();
    for (const [index, node] of nodes.entries()) {
      await node.command('ACL', 'SETUSER', 'reader', 'on', '>secret', '~*', '+@read', '+@scripting', '+time');
      await node.command('SET', 'lock:\u001fquorum', `id${index} opens ${Date.now()} ttl 30000`);
    }
    await nodes[0]?.command('SET', 'lock:\u001fquorum', `id0 opens ${Date.now() + 3_600_000} ttl 30000`);
    const asReader = connection.map((url) => url.replace('//', '//reader:secret@'));
    const { health, warnings, ends } = await startApp({ connection: asReader });
    await eventually(async () => (await health()) === 'up' && warnings().length > 0);

    await nodes[0]?.command('SET', 'lock:\u001fquorum', `id0 opens ${Date.now()} ttl 30000`);
    await eventually(async () => (await health()) === 'up' && warnings().length + ends().length > 1);
    expect(warnings()).toEqual([expect.stringContaining('quarantine')]);
  });

  it('is degraded if one server is full and another is in quarantine', async () => {
    const { nodes, connection } = await startIndependentServers();
    const { tryLock, health } = await startApp({ connection });
    await eventually(async () => (await tryLock()) && (await nodes[0]?.command('EXISTS', 'lock:\u001fquorum')) === 1);

    await nodes[0]?.command('SET', 'lock:\u001fquorum', `id opens ${Date.now() + 3_600_000} ttl 30000`);
    await nodes[1]?.command('CONFIG', 'SET', 'maxmemory', 1);
    expect(await tryLock()).toBe(false);
    await eventually(async () => (await health()) === 'degraded');
  });
});
