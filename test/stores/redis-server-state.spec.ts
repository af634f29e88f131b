import { beforeEach, describe, expect, it } from '@jest/globals';
import { StoreFailure } from '../../lib/locks/engine/store/lock-store.interface.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { openRedisStore, type TestRedisStore } from '../support/redis-store.js';
import { rejection } from '../support/watch.js';

const TTL = 60_000;

describe('RedisStore, depending on the state of its server', () => {
  let server: RedisServer;
  let subject: TestRedisStore;

  const acquire = (value = 'mine', key = 'a') => subject.store.acquire({ key, value, ttl: TTL, tokens: 1 });
  /** Runs each script once. */
  const loadScripts = async (): Promise<void> => {
    const { store } = subject;
    await Promise.all([
      acquire('x', 'x'),
      store.renew('x', 'x', TTL),
      store.release('x', 'x', 0),
      store.inspect('x'),
      store.forceRelease('x'),
    ]);
  };
  const forgetScripts = (): Promise<unknown> => server.command('SCRIPT', 'FLUSH');

  beforeEach(async () => {
    server = await startRedis();
    subject = await openRedisStore(server.url);
  });

  it.each([
    ['no script', async () => void (await loadScripts(), await acquire(), await forgetScripts())],
    // A server is in this state when a process first releases a lock and at once acquires it for the next caller.
    ['only the acquire script', () => acquire()],
  ])('keeps the order of a release and an acquire if the server knows %s', async (_, prepare) => {
    await prepare();
    expect(await Promise.all([subject.store.release('a', 'mine', 0), acquire('next')])).toMatchObject([
      'released',
      { status: 'acquired' },
    ]);
  });

  it.each<[what: string, code: string, transient: boolean, applied: string, ...command: string[]]>([
    ['data of another type', 'WRONGTYPE', false, 'no', 'HSET', 'lock:a', 'f', 'v'],
    ['a full server', 'OOM', true, 'unknown', 'CONFIG', 'SET', 'maxmemory', '1'],
    ['a replica', 'READONLY', true, 'unknown', 'REPLICAOF', '127.0.0.1', '1'],
    ['a user without permissions', 'NOPERM', false, 'unknown', 'ACL', 'SETUSER', 'default', '-evalsha'],
  ])('%s causes a failure with the text %s (transient: %s)', async (_, code, transient, applied, ...command) => {
    await loadScripts();
    await server.command(...(command as [string, ...string[]]));
    const failure = await rejection(acquire());
    expect(failure).toBeInstanceOf(StoreFailure);
    expect(failure).toMatchObject({ transient, applied });
    expect(`${failure.message} ${failure.cause?.message ?? ''}`).toContain(code);
  });

  it('a server that wants replicas causes a transient failure, except Redis 6, which lets the script write', async () => {
    const isRedis6 = String(await server.command('INFO', 'server')).includes('redis_version:6.');
    await loadScripts();
    await server.command('CONFIG', 'SET', 'min-replicas-to-write', '1');

    const failure = { transient: true, applied: 'unknown', cause: { message: expect.stringContaining('NOREPLICAS') } };
    expect(await acquire().catch((error: unknown) => error)).toMatchObject(isRedis6 ? { status: 'acquired' } : failure);
  });

  it("renew and release report 'stolen' for data of another type", async () => {
    await server.command('LPUSH', 'lock:a', 'item');
    expect(await subject.store.renew('a', 'mine', TTL)).toBe('stolen');
    expect(await subject.store.release('a', 'mine', 0)).toBe('stolen');
    expect(await server.command('LLEN', 'lock:a')).toBe(1);
  });

  it('a key without an expiry counts as taken forever', async () => {
    await server.command('SET', 'lock:a', 'foreign');
    expect(await acquire()).toMatchObject({ status: 'taken', remaining: Infinity, holderWakesQueue: false });
    expect(await subject.store.inspect('a')).toEqual({ value: 'foreign', ttl: Infinity, processes: 0 });
    expect(await server.command('PTTL', 'lock:a')).toBe(-1);
  });
});
