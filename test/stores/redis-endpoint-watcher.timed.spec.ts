import { beforeEach, describe, expect, it, jest } from '@jest/globals';
import { Redis } from 'ioredis';
import type { ClientFactory } from '../../lib/locks/stores/connection/client-factory.js';
import { ClusterClientFactory } from '../../lib/locks/stores/redis/cluster/cluster-client-factory.js';
import { RedisStore } from '../../lib/locks/stores/redis/redis-store.js';
import { startBareCluster } from '../support/bare-cluster.js';
import { cleanUp } from '../support/clean-up.js';
import { clientsLike } from '../support/clients-like.js';
import { eventually } from '../support/eventually.js';
import { startFaultProxy, type FaultProxy } from '../support/fault-proxy.js';
import { grant, LEAST_ACL, urlFor } from '../support/least-acl.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { makeRedisStore } from '../support/redis-store.js';
import { rejection } from '../support/watch.js';

const TTL = 60_000;
/** The interval between endpoint checks, which is 25 s by default. */
const RECHECK_AFTER = 100;

describe('the endpoint watcher of a connected RedisStore', () => {
  let server: RedisServer;
  /** Stands in for the server's host name. */
  let proxy: FaultProxy;
  /** The server to which the proxy currently forwards new connections. */
  let behind: RedisServer;
  let stores: RedisStore[];
  let events: string[];

  const note = (event: string) => (): void => void events.push(event);
  const acquire = async (key: string) => stores[0]?.acquire({ key, value: 'mine', ttl: TTL, tokens: 1 });
  const open = async (
    clients: ClientFactory | ClusterClientFactory,
    recheckAfter = RECHECK_AFTER,
  ): Promise<RedisStore> => {
    events = [];
    const onEviction = (policy: string): void => void events.push(policy);
    const store = makeRedisStore({ clients, recheckAfter, onEviction });
    stores.push(store);
    store.onReconnect(note('reconnected'));
    store.subscribe({ onWake: (key) => void events.push(key), onOpen: note('open'), onClosed: note('closed') });
    await eventually(() => events.includes('open'));
    events = [];
    return store;
  };
  /** Counts commands that contain `text`. */
  const count = (text: string): { times: number } => {
    const seen = { times: 0 };
    proxy.onCommand(text, () => (seen.times += 1));
    return seen;
  };
  const isHeard = async (on: RedisServer, channel = 'lock:inbox:0:news'): Promise<void> => {
    await on.command('PUBLISH', channel, 'lock:woken');
    await eventually(() => events.at(-1) === 'woken');
  };

  beforeEach(async () => {
    stores = [];
    server = await startRedis({ args: ['--maxmemory', '100mb'] });
    behind = server;
    proxy = await startFaultProxy(() => behind.port);
  });

  it('loses no command and no message while the host name leads to the same server', async () => {
    const store = await open(clientsLike(proxy.url));
    const checks = count('\r\ndel\r\n');
    const woken: string[] = [];
    for (let round = 0; checks.times < 2; round += 1) {
      const key = `key-${round}`;
      expect(await Promise.all([acquire(key), store.inspect(key), store.release(key, 'mine', 0)])).toMatchObject([
        { status: 'acquired' },
        { value: 'mine' },
        'released',
      ]);
      await server.command('PUBLISH', 'lock:inbox:0:news', `lock:${key}`);
      woken.push(key);
    }
    await eventually(() => events.length === woken.length);
    expect(events).toEqual(woken);
  });

  it('sends three commands for each check, and leaves no key behind', async () => {
    await open(clientsLike(proxy.url));
    const [commands, checks] = [count('\r\n'), count('\r\ndel\r\n')];
    await eventually(() => checks.times >= 10);
    expect(commands.times).toBeLessThanOrEqual(3 * (checks.times + 1));
    await stores[0]?.close();
    await eventually(async () => (await server.command('DBSIZE')) === 0);
  });

  it('moves all processes when their host name leads to another server', async () => {
    const next = await startRedis();
    for (let each = 0; each < 5; each += 1) await open(clientsLike(proxy.url));
    await Promise.all(
      stores.map((store, index) => store.acquire({ key: `${index}`, value: 'a', ttl: TTL, tokens: 1 })),
    );
    behind = next;
    for (const [index, store] of stores.entries())
      await eventually(async () => (await store.renew(`${index}`, 'a', TTL).catch(() => '')) === 'expired');
  });

  it('moves its own process while those of another app stay', async () => {
    const next = await startRedis();
    const staying = await open(clientsLike(server.url), RECHECK_AFTER / 5);
    const onReconnect = jest.fn();
    staying.onReconnect(onReconnect);
    const moving = await open(clientsLike(proxy.url));
    await acquire('a');

    behind = next;
    await eventually(async () => (await moving.inspect('a')) === null);
    expect(await staying.renew('a', 'mine', TTL)).toBe('renewed');
    expect(onReconnect).not.toHaveBeenCalled();
  });

  it.each([
    ['', ''],
    ['', '{}'],
    ['', '}'],
    ['app{', ''],
    ['app{', '}'],
    ['{app}', ''],
  ])(
    'does not reconnect to a Cluster that has not moved, with the prefixes %j and %j',
    async (clientPrefix, keyPrefix) => {
      behind = await startBareCluster();
      const address = { host: '127.0.0.1', port: Number(new URL(proxy.url).port) };
      const read = () => ({ keyPrefix: clientPrefix });
      const clients = new ClusterClientFactory({
        kind: 'cluster',
        isAppClient: false,
        read,
        startNodes: [address],
        addressMap: () => address,
      });
      const store = new RedisStore({ clients, keyPrefix, recheckAfter: RECHECK_AFTER });
      cleanUp(() => store.close());
      await store.acquire({ key: 'a', value: 'mine', ttl: TTL, tokens: 1 });
      const onReconnect = jest.fn();
      store.onReconnect(onReconnect);

      const checks = count('\r\ndel\r\n');
      await eventually(() => checks.times >= 3);
      expect(onReconnect).not.toHaveBeenCalled();
      expect(await behind.command('INFO', 'errorstats')).not.toContain('CROSSSLOT');
    },
  );

  it('notices that the host name leads to another server', async () => {
    const next = await startRedis();
    const store = await open(clientsLike(proxy.url));
    await acquire('a');
    behind = next;
    await eventually(() => events.includes('reconnected') && events.includes('open'));
    expect(await store.renew('a', 'mine', TTL)).toBe('expired');
    await isHeard(next);
  });

  it.each(['other addresses', 'the same addresses'])(
    'notices that the names of the start nodes lead to another Cluster with %s',
    async (addresses) => {
      const [present, next] = [await startBareCluster(), await startBareCluster()];
      behind = present;
      const address = { host: '127.0.0.1', port: Number(new URL(proxy.url).port) };
      const addressMap = addresses.startsWith('the') ? () => address : undefined;
      const store = await open(
        new ClusterClientFactory({
          kind: 'cluster',
          isAppClient: false,
          read: () => ({}),
          startNodes: [address],
          addressMap,
        }),
      );
      await acquire('a');
      behind = next;
      await eventually(async () => (await store.renew('a', 'mine', TTL)) === 'expired');
      expect(await present.command('EXISTS', 'lock:a')).toBe(1);
      await eventually(() => events.includes('reconnected') && events.at(-1) === 'open');
      await isHeard(next, 'lock:inbox:cluster:news');
    },
  );

  it('notices that the app has changed the login', async () => {
    for (const user of ['app', 'next']) await grant(server, LEAST_ACL.server, user);
    // A second store keeps the old login, and checks the endpoint more often than the store under test.
    await open(clientsLike(urlFor(server, 'app')), RECHECK_AFTER / 5);
    const client = new Redis(urlFor(server, 'app'), { lazyConnect: true });
    const store = await open(clientsLike(client));
    client.options.username = 'next';
    await eventually(() => events.includes('reconnected'));
    await server.command('ACL', 'DELUSER', 'app');
    expect(await store.acquire({ key: 'a', value: 'mine', ttl: TTL, tokens: 1 })).toMatchObject({ status: 'acquired' });
  });

  it('rechecks whether the server may evict locks', async () => {
    await grant(server, LEAST_ACL.server, 'app');
    await server.command('ACL', 'SETUSER', 'app', '+info');
    await open(clientsLike(urlFor(server, 'app')));
    await server.command('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru');
    await eventually(() => events.includes('allkeys-lru'));
    expect(events).toEqual(['allkeys-lru']);
  });

  it('notices that both connections have died silently', async () => {
    await open(clientsLike(proxy.url));
    proxy.halfOpen();
    await eventually(() => events.includes('reconnected') && events.at(-1) === 'open');
    await isHeard(server);
  });

  it('sends nothing to a Cluster after the store was closed, although a check may be due', async () => {
    behind = await startBareCluster();
    const startNodes = [{ host: '127.0.0.1', port: Number(new URL(proxy.url).port) }];
    const store = makeRedisStore({
      clients: new ClusterClientFactory({ kind: 'cluster', isAppClient: false, read: () => ({}), startNodes }),
    });
    const commands = count('\r\n');
    await store.close();
    expect((await rejection(store.inspect('a'))).message).toBe('the lock service is closed');
    expect(commands.times).toBe(0);
  });

  it('keeps the present connection if the server refuses a new one', async () => {
    await grant(server, LEAST_ACL.server, 'app');
    await open(clientsLike(urlFor(server, 'app')));
    await server.command('ACL', 'SETUSER', 'app', 'resetpass', '>other');
    const logins = async (): Promise<number> =>
      Number(/cmdstat_auth:calls=(\d+)/u.exec(String(await server.command('INFO', 'commandstats')))?.[1]);
    await eventually(async () => (await logins()) > 3);
    expect(await acquire('a')).toMatchObject({ status: 'acquired' });
    expect(events).toEqual([]);
  });
});
