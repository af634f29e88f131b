import { beforeEach, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import { ClusterNodes } from '../../lib/stores/cluster/cluster-nodes.js';
import type { Clients } from '../../lib/stores/connection/clients.js';
import { keyOf } from '../../lib/stores/redis/redis-keys.js';
import type { RedisStore } from '../../lib/stores/redis/redis-store.js';
import { startBareCluster } from '../support/bare-cluster.js';
import { eventually } from '../support/eventually.js';
import { startFaultProxy, type FaultProxy } from '../support/fault-proxy.js';
import { grant, LEAST_ACL, urlFor } from '../support/least-acl.js';
import { clientsLike } from '../support/lent-clients.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { makeRedisStore } from '../support/redis-store.js';
import { rejection } from '../support/watch.js';

const TTL = 60_000;
/** In place of 25 s. */
const RECHECK_AFTER = 100;
const TURN = `${keyOf({ clientPrefix: '', prefix: 'lock:' }, '', 'offers')}-turn`;

describe('while a RedisStore is connected, it finds out', () => {
  let server: RedisServer;
  /** The name of the server. */
  let proxy: FaultProxy;
  /** Where it leads. */
  let behind: RedisServer;
  let stores: RedisStore[];
  let events: string[];

  const note = (event: string) => (): void => void events.push(event);
  const acquire = async (key: string) => stores[0]?.acquire({ key, value: 'mine', ttl: TTL, tokens: 1 });
  const open = async (clients: Clients | ClusterNodes, recheckAfter = RECHECK_AFTER): Promise<RedisStore> => {
    events = [];
    const onEviction = (policy: string): void => void events.push(policy);
    const store = makeRedisStore({ clients, recheckAfter, onEviction });
    stores.push(store);
    store.onReconnect(note('reconnected'));
    store.listen({ onWake: (key) => void events.push(key), onOpen: note('open'), onClosed: note('closed') });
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

  it('T3b: that its name still leads to the same server. No command is lost, and no message is missed', async () => {
    const store = await open(clientsLike(proxy.url));
    const looks = count('\r\ndel\r\n');
    const woken: string[] = [];
    for (let turn = 0; looks.times < 2; turn += 1) {
      const key = `key-${turn}`;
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

  it('that, with one new connection in 2.5 s for all processes', async () => {
    for (let each = 0; each < 5; each += 1) await open(clientsLike(proxy.url));
    const [questions, looks] = [count('KEYS[2]'), count('\r\ndel\r\n')];
    await eventually(() => questions.times >= 100 && looks.times > 0);
    expect(looks.times).toBeLessThan(questions.times / 10);
  });

  it('C1: that the name of all processes leads to another server', async () => {
    const next = await startRedis();
    for (let each = 0; each < 5; each += 1) await open(clientsLike(proxy.url));
    await Promise.all(
      stores.map((store, index) => store.acquire({ key: `${index}`, value: 'a', ttl: TTL, tokens: 1 })),
    );
    const notes = count('moved');
    behind = next;
    for (const [index, store] of stores.entries())
      await eventually(async () => (await store.renew(`${index}`, 'a', TTL).catch(() => '')) === 'expired');
    // Most have heard it from the first.
    expect(notes.times).toBeGreaterThan(0);
    expect(notes.times).toBeLessThan(stores.length);
  });

  it('C1: the result of a check that another process has under way, before its own next check', async () => {
    await server.command('SET', TURN, '');
    await open(clientsLike(proxy.url), 2_000);
    const questions = count('KEYS[2]');
    // Without retries, 40 questions would take more than a minute.
    await eventually(() => questions.times >= 40);
    behind = await startRedis();
    await server.command('SET', `${TURN}-note`, 'moved');
    await eventually(() => events.includes('reconnected'));
  });

  it('C1: that its name leads to another server', async () => {
    const next = await startRedis();
    const store = await open(clientsLike(proxy.url));
    await acquire('a');
    behind = next;
    await eventually(() => events.includes('reconnected') && events.includes('open'));
    expect(await store.renew('a', 'mine', TTL)).toBe('expired');
    await isHeard(next);
  });

  it.each(['other addresses', 'the same addresses'])(
    'C1: that the names of the start nodes lead to another Cluster with %s',
    async (addresses) => {
      const [present, next] = [await startBareCluster(), await startBareCluster()];
      behind = present;
      const place = { host: '127.0.0.1', port: Number(new URL(proxy.url).port) };
      const addressMap = addresses.startsWith('the') ? () => place : undefined;
      const store = await open(
        new ClusterNodes({ kind: 'cluster', isLent: false, read: () => ({}), startNodes: [place], addressMap }),
      );
      await acquire('a');
      behind = next;
      await eventually(async () => (await store.renew('a', 'mine', TTL)) === 'expired');
      expect(await present.command('EXISTS', 'lock:a')).toBe(1);
      await eventually(() => events.includes('reconnected') && events.at(-1) === 'open');
      await isHeard(next, 'lock:inbox:cluster:news');
    },
  );

  it('T5: that the app has changed the login', async () => {
    for (const user of ['app', 'next']) await grant(server, LEAST_ACL.server, user);
    const client = new Redis(urlFor(server, 'app'), { lazyConnect: true });
    await open(clientsLike(client));
    client.options.username = 'next';
    await eventually(async () => String(await server.command('CLIENT', 'LIST')).includes('user=next'));
    expect(await acquire('a')).toMatchObject({ status: 'acquired' });
  });

  it('T5c C14: what the user may do, and whether the server may evict locks', async () => {
    await grant(server, LEAST_ACL.server, 'app');
    await server.command('ACL', 'SETUSER', 'app', '+info');
    await open(clientsLike(urlFor(server, 'app')));
    await acquire('a');
    await server.command('ACL', 'SETUSER', 'app', '-pexpire');
    await server.command('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru');
    await eventually(async () => (await rejection(acquire('b'))).message.includes('PEXPIRE'));
    await eventually(() => events.includes('allkeys-lru'));
    expect(events).toEqual(['allkeys-lru']);
    await server.command('ACL', 'SETUSER', 'app', '+pexpire');
    expect(await acquire('c')).toMatchObject({ status: 'acquired' });
  });

  it('W3b: that both connections have died without a word', async () => {
    await open(clientsLike(proxy.url));
    proxy.halfOpen();
    await eventually(() => events.includes('reconnected') && events.at(-1) === 'open');
    await isHeard(server);
  });

  it('nothing about a Cluster after it was closed, although a check may be due', async () => {
    behind = await startBareCluster();
    const startNodes = [{ host: '127.0.0.1', port: Number(new URL(proxy.url).port) }];
    const store = makeRedisStore({
      clients: new ClusterNodes({ kind: 'cluster', isLent: false, read: () => ({}), startNodes }),
    });
    const commands = count('\r\n');
    await store.close();
    expect((await rejection(store.inspect('a'))).message).toBe('the lock service is closed');
    expect(commands.times).toBe(0);
  });

  it('nothing from a connection that is refused', async () => {
    await grant(server, LEAST_ACL.server, 'app');
    await open(clientsLike(urlFor(server, 'app')));
    await server.command('ACL', 'SETUSER', 'app', 'resetpass', '>other');
    const logins = async (): Promise<number> =>
      Number(/cmdstat_auth:calls=(\d+)/u.exec(String(await server.command('INFO', 'commandstats')))?.[1]);
    await eventually(async () => (await logins()) > 3);
    // Other processes do not wait for a look that has failed.
    await eventually(async () => (await server.command('GET', `${TURN}-note`)) === 'same');
    expect(await acquire('a')).toMatchObject({ status: 'acquired' });
    expect(events).toEqual([]);
  });
});
