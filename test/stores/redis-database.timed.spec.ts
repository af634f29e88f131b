import { afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import { Redis as Redis5 } from 'ioredis5';
import { createClient } from 'redis';
import { createClient as createClient5 } from 'redis5';
import { startBareCluster } from '../support/bare-cluster.js';
import { eventually } from '../support/eventually.js';
import { startContext, type NestContext } from '../support/nest-context.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { rejection } from '../support/watch.js';

interface AppClient {
  readonly client: any;
  connect(): Promise<unknown>;
  disconnect(): void;
}

const ofIoredis = (client: Redis): AppClient => ({
  client: client.on('error', () => undefined),
  connect: () => client.ping(),
  disconnect: () => client.disconnect(),
});

const ofNodeRedis = (client: ReturnType<typeof createClient>): AppClient => ({
  client: client.on('error', () => undefined),
  connect: () => client.connect(),
  disconnect: () => {
    if (client.isOpen) client.destroy();
  },
});

const CLIENTS: Record<string, (url: string) => AppClient> = {
  'ioredis 6': (url) => ofIoredis(new Redis(url, { lazyConnect: true })),
  'ioredis 5': (url) => ofIoredis(new Redis5(url, { lazyConnect: true }) as unknown as Redis),
  'node-redis 6': (url) => ofNodeRedis(createClient({ url })),
  'node-redis 5': (url) => ofNodeRedis(createClient5({ url }) as unknown as ReturnType<typeof createClient>),
};

describe.each(Object.entries(CLIENTS))('the database of the locks, with a client of %s,', (_, make) => {
  let server: RedisServer;
  let appClient: AppClient | undefined;
  let context: NestContext | undefined;

  const start = async (url: string, prepare?: (appClient: AppClient) => Promise<unknown>): Promise<NestContext> => {
    appClient = make(url);
    await prepare?.(appClient);
    return (context = await startContext({ lock: { connection: appClient.client, keyPrefix: 'lock:' } }));
  };
  const keysIn = async (db: number): Promise<unknown> => {
    const client = new Redis(server.url, { db });
    const keys = await client.keys('lock:*');
    client.disconnect();
    return keys;
  };

  beforeAll(async () => {
    server = await startRedis();
  });
  afterEach(async () => {
    await context?.app.close();
    appClient?.disconnect();
    await server.command('FLUSHALL');
  });

  it.each<[string, prepare: (appClient: AppClient) => Promise<unknown>]>([
    ['has selected', async ({ client, connect }) => connect().then(() => client.select(3))],
    ['will select once it is connected', async ({ client, connect }) => void [connect(), client.select(3)]],
    [
      'has selected, while it waits for a job',
      async ({ client, connect }) => {
        await connect();
        await client.select(3);
        void (client.blPop === undefined ? client.blpop('jobs', 1.5) : client.blPop('jobs', 1.5));
      },
    ],
    [
      'had selected before its connection broke',
      async ({ client, connect }) => {
        await connect();
        await client.select(3);
        await server.command('CLIENT', 'KILL', 'TYPE', 'normal', 'SKIPME', 'yes');
      },
    ],
  ])('is the one that the client %s, even after a lost connection', async (_, prepare) => {
    const { locks } = await start(`${server.url}/1`, prepare);
    const lock = await locks.acquire('a');
    expect([await keysIn(0), await keysIn(1), await keysIn(3)]).toEqual([[], [], ['lock:a']]);
    // If the client selects another database later, the locks stay where they are.
    await eventually(async () => (await appClient?.client.select(4)) !== null);
    await server.command('CLIENT', 'KILL', 'TYPE', 'normal', 'SKIPME', 'yes');
    expect(await locks.tryAcquire('a')).toBeNull();
    expect(await lock.release()).toBe('released');
    // The app's own client was disconnected too. Wait for it, because it cannot be closed while it reconnects.
    await eventually(() => appClient?.client.ping());
  });

  it('is selected as soon as a slow script no longer blocks the server', async () => {
    // Connected before the script runs, because the server refuses new clients meanwhile.
    const admin = new Redis(server.url);
    await admin.config('SET', 'lua-time-limit', 1);
    const script = server.command('EVAL', 'while true do end', 0).catch(() => undefined);
    await eventually(() =>
      admin.ping().then(
        () => false,
        () => true,
      ),
    );
    const { locks } = await start(`${server.url}/5`);
    const error = await rejection(locks.acquire('a', { backendWait: 300 }));
    expect(error).toMatchObject({ code: 'LOCK_BACKEND' });
    const acquiring = locks.acquire('a', { backendWait: 20_000 });
    await admin.call('SCRIPT', 'KILL');
    await script;
    admin.disconnect();
    const lock = await acquiring;
    expect([await keysIn(0), await keysIn(5)]).toEqual([[], ['lock:a']]);
    await lock.release();
  });
});

describe('a database that the server does not have', () => {
  let server: RedisServer;
  let context: NestContext;

  const start = async (url: string): Promise<void> => {
    context = await startContext({ lock: { connection: `${url}/30`, keyPrefix: 'lock:' } });
  };
  it.each([
    ['the server lacks it', startRedis],
    ['the user may not select it, on a node of a Cluster', startBareCluster],
  ])('is named in the error if %s, and no other database is used', async (_, startServer) => {
    server = await startServer();
    await server.command('ACL', 'SETUSER', 'locks', 'on', '>hunter2', '~*', '&*', '+@all', '-select');
    await start(startServer === startRedis ? server.url : server.url.replace('//', '//locks:hunter2@'));
    const error = await rejection(context.locks.acquire('a', { backendWait: 0 }));
    expect(error).toMatchObject({ code: 'LOCK_BACKEND', message: expect.stringContaining('refuses database 30') });
    expect(await server.command('EXISTS', 'lock:a')).toBe(0);
  });

  it('is named in the error on a Cluster node, where other clients fall back to database 0', async () => {
    server = await startBareCluster();
    await start(server.url);
    const error = await rejection(context.locks.acquire('a', { backendWait: 0 }));
    expect(error).toMatchObject({ code: 'LOCK_BACKEND', message: expect.stringContaining('refuses database 30') });
  });
});

it.each([createClient, createClient5 as unknown as typeof createClient])(
  'if a client of node-redis waits for a job, the error says so, and what to pass instead',
  async (create) => {
    const server = await startRedis();
    const client = create({ url: server.url });
    client.on('error', () => undefined);
    await client.connect();
    void client.blPop('jobs', 0).catch(() => undefined);
    const { app, locks } = await startContext({ lock: { connection: client } });
    const { message } = await rejection(locks.acquire('a', { backendWait: 0 }));
    expect(message).toMatch(/is waiting in a blocking command such as BLPOP.*client\.duplicate\(\)/u);
    await server.command('RPUSH', 'jobs', 'a');
    await (await locks.acquire('a')).release();
    await app.close();
    client.destroy();
  },
);
