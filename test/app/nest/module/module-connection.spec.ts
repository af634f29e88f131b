import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { Redis } from 'ioredis';
import { RedisLockModule, type Connection } from 'nestjs-redis-lock';
import { eventually } from '../../../support/eventually.js';
import { startFaultProxy } from '../../../support/fault-proxy.js';
import { useAppClient } from '../../../support/use-app-client.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../../support/redis-server.js';
import { sendCommand } from '../../../support/send-command.js';
import { uniqueKey } from '../../../support/unique-key.js';
import { rejection } from '../../../support/watch.js';

const url = process.env.TEST_REDIS_URL ?? '';
const { hostname: host, port } = new URL(url);
const connectionName = uniqueKey('client');

const OWNED: Record<string, Connection> = {
  'a URL': `${url}/0?connectionName=${connectionName}`,
  options: { host, port: Number(port), connectionName },
};

const connections = async (): Promise<number> =>
  String(await sendCommand(url, 'CLIENT', 'LIST')).split(`name=${connectionName} `).length - 1;

/** `connection-option.spec.ts` has the connections that are refused. */
describe('the connection of RedisLockModule', () => {
  it.each(Object.entries(OWNED))('is opened from %s, and closed with the app', async (_, connection) => {
    const { app, locks } = await startContext({ lock: { connection } });
    expect(await locks.withLock('it', () => 'done')).toBe('done');
    expect(await connections()).toBe(1);
    await app.close();
    expect(await connections()).toBe(0);
  });

  it('is not opened before the app starts', async () => {
    const imports = [RedisLockModule.forRoot({ connection: OWNED['a URL']! })];
    const module = await Test.createTestingModule({ imports }).compile();
    // Waits until a second app has reached Redis. If the first module were connecting, it would be connected by then.
    await (await startContext({})).locks.inspect('it');
    expect(await connections()).toBe(0);
    await module.close();
  });

  it('forRoot() refuses a wrong option at once', () => {
    expect(() => RedisLockModule.forRoot({ isGlobal: 'maybe' })).toThrow('Option "isGlobal"');
  });
});

describe('a client that is passed to RedisLockModule', () => {
  let client: Redis;

  beforeEach(() => {
    client = useAppClient(new Redis(url, { lazyConnect: true }));
  });

  const snapshot = (): object => ({
    listeners: client.eventNames().map((name) => [name, client.listenerCount(name)]),
    options: { ...client.options },
  });

  it('is neither closed nor changed, and several modules can share it', async () => {
    await client.connect();
    const before = snapshot();
    const [first, second] = [
      await startContext({ lock: { connection: client } }),
      await startContext({ lock: { connection: client } }),
    ];
    await first.app.close();
    expect(await second.locks.withLock('it', () => 'done')).toBe('done');
    await second.app.close();
    expect([client.status, await client.ping()]).toEqual(['ready', 'PONG']);
    expect(snapshot()).toEqual(before);
  });

  it('need not be connected, and stays disconnected', async () => {
    const { locks } = await startContext({ lock: { connection: client } });
    expect(await locks.withLock('it', () => client.status)).toBe('wait');
  });
});

describe('RedisLockModule on three independent servers', () => {
  let servers: readonly [RedisServer, RedisServer, RedisServer];

  beforeAll(async () => {
    servers = await Promise.all([startRedis(), startRedis(), startRedis()]);
  });

  const start = (connection: readonly Connection[]): Promise<NestContext> =>
    startContext({ lock: { connection, keyPrefix: 'lock:' } });
  const held = async (key: string): Promise<unknown[]> =>
    Promise.all(servers.map((server) => server.command('EXISTS', `lock:${key}`)));

  it('locks several keys on all servers, with any kind of connection', async () => {
    const [first, second, third] = servers;
    const client = useAppClient(new Redis(third.url));
    const { app, locks } = await start([first.url, { port: second.port }, client]);
    await locks.withLock(['a', 'b'], async (lock) => {
      expect(lock.fencingToken).toBeGreaterThan(0);
      for (const key of ['a', 'b']) expect(await held(key)).toEqual([1, 1, 1]);
    });
    for (const key of ['a', 'b']) await eventually(async () => (await held(key)).every((is) => is === 0));
    await app.close();
    expect(client.status).toBe('ready');
  });

  it('refuses locks if two addresses lead to the same server, with the reason', async () => {
    const [first, second] = servers;
    const proxy = await startFaultProxy(first.port);
    const { locks, log } = await start([first.url, proxy.url, second.url]);
    const key = uniqueKey();
    // The first locks may succeed on two servers, until the third connection has identified its server.
    const error = await eventually(() => rejection(locks.withLock(key, () => undefined)));
    expect(error).toMatchObject({ code: 'LOCK_BACKEND' });
    expect(error.message).toContain('two connections lead to the same server');

    // A lock that is held at that moment cannot be released, and gets a warning of its own, which names its key.
    const aboutQuorum = log.at('warn').filter((line) => !line.includes(key));
    expect(aboutQuorum.filter((line) => line.includes('the same server'))).toHaveLength(1);
  });
});

it('an app whose variable for tls is empty gets its locks, with a warning', async () => {
  const port = Number(new URL(process.env.TEST_REDIS_URL ?? '').port);
  const connection = { host: '127.0.0.1', port, tls: '', family: '' } as object;
  const { locks, log } = await startContext({ lock: { connection } });

  expect(await locks.withLock('a', () => 'held')).toBe('held');
  expect(log.at('warn')).toEqual([expect.stringContaining('Option "connection.tls" is empty')]);
});
