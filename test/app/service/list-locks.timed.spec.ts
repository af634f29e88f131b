import { beforeAll, beforeEach, describe, expect, it, jest } from '@jest/globals';
import type { Redis } from 'ioredis';
import type { ListOptions, Lock, LockInfo, RedisLockModuleOptions, RedisLockService } from 'nestjs-redis-lock';
import type { RedisStore } from '../../../lib/locks/stores/redis/redis-store.js';
import { startIndependentServers } from '../../chaos/harness/servers/independent-servers.js';
import { eventually } from '../../support/eventually.js';
import { startFaultProxy, type FaultProxy } from '../../support/fault-proxy.js';
import { grant, LEAST_ACL, urlFor } from '../../support/least-acl.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { openRedisStore } from '../../support/redis-store.js';
import { rejection } from '../../support/watch.js';

async function infosOf(locks: RedisLockService, options?: ListOptions): Promise<LockInfo[]> {
  const infos: LockInfo[] = [];
  for await (const info of locks.list(options)) infos.push(info);
  return infos;
}

async function untilEnd(walk: AsyncIterator<LockInfo>): Promise<void> {
  while ((await walk.next()).done !== true);
}

async function keysOf(locks: RedisLockService, options?: ListOptions): Promise<string[]> {
  return (await infosOf(locks, options)).map(({ key }) => key).sort();
}

/**
 * The token in Redis is the last one that is reserved for the process. It may be greater than that of the holder: by a
 * few microseconds, or in a quorum by the difference between the clocks.
 */
function expectTokenOf(info: LockInfo | null | undefined, lock: Lock | undefined): void {
  const { fencingToken = NaN, since = NaN } = info ?? {};
  expect(fencingToken).toBeGreaterThanOrEqual(lock?.fencingToken ?? NaN);
  expect(fencingToken).toBeLessThan((lock?.fencingToken ?? NaN) + 100_000);
  expect(since).toBe(Math.floor(fencingToken / 1_000));
}

describe('list()', () => {
  let server: RedisServer;
  let context: NestContext;
  let locks: RedisLockService;

  const open = (
    keyPrefix = 'lock:',
    connection: string | readonly string[] = server.url,
    more: RedisLockModuleOptions = {},
  ): Promise<NestContext> => startContext({ lock: { connection, keyPrefix, shutdownGrace: 0, ...more } });
  /** How often the server has run a command since the last `CONFIG RESETSTAT`. */
  const calls = async (command: string): Promise<number> => {
    const stats = String(await server.command('INFO', 'commandstats'));
    return Number(new RegExp(`cmdstat_${command}:calls=(\\d+)`, 'u').exec(stats)?.[1] ?? 0);
  };
  /** Sets keys of other programs. */
  const fill = (count: number, prefix = 'other:'): Promise<unknown> =>
    server.command('EVAL', "for i = 1, ARGV[1] do redis.call('SET', ARGV[2] .. i, i) end", 0, count, prefix);

  beforeAll(async () => {
    server = await startRedis();
  });
  beforeEach(async () => {
    await server.command('FLUSHALL');
    context = await open();
    ({ locks } = context);
  });

  it('shows the holder, the fencing token, the time of the acquisition and the number of waiting processes', async () => {
    const other = await open();
    const lock = await locks.acquire('order:1', { metadata: 'import' });
    const waiting = other.locks.acquire('order:1');
    await server.command('SET', 'lock:order:2', 'foreign');
    await eventually(async () => (await locks.inspect('order:1'))?.waitingProcesses === 1);
    const infos = new Map((await infosOf(locks, { prefix: 'order:' })).map((info) => [info.key, info]));
    const changing = { ttl: expect.any(Number), holders: [expect.objectContaining({ metadata: 'import' })] };
    expect(infos.get('order:1')).toEqual({ ...(await locks.inspect('order:1')), ...changing });
    expect(infos.get('order:1')).toMatchObject({ metadata: 'import', waitingProcesses: 1 });
    expectTokenOf(infos.get('order:1'), lock);
    expect(infos.get('order:2')).toMatchObject({ owner: 'foreign', ttl: Infinity, since: undefined });
    expect(infos.size).toBe(2);
    await lock.release();
    await (await waiting).release();
  });

  it.each(['*', '[l]', 'a\\', '{}', ''])('takes the keyPrefix %j as text, not as a pattern', async (keyPrefix) => {
    const { locks } = await open(keyPrefix);
    const lock = await locks.acquire('a');
    const other = await context.locks.acquire('a');
    // Without a prefix, the strings of other programs look like locks.
    expect(await keysOf(locks)).toEqual(keyPrefix === '' ? ['a', 'lock:a'] : ['a']);
    await Promise.all([lock.release(), other.release()]);
  });

  it('leaves out the other keys of a lock, and data that cannot be a lock', async () => {
    await (await locks.acquire('was held')).release();
    const lock = await locks.acquire('a');
    await server.command('LPUSH', 'lock:list', 'item');
    await server.command('SET', 'lock:', 'no key');
    await server.command('SET', `lock:${'k'.repeat(513)}`, 'no key');
    await server.command('SET', 'lock:a\u001fb', 'no key');
    expect(Number(await server.command('DBSIZE'))).toBeGreaterThan(5);
    expect(await keysOf(locks)).toEqual(['a']);
    await lock.release();
  });

  it('returns each of 10,000 locks once, with about a thousand keys per SCAN, and as many as its consumer reads', async () => {
    await fill(10_000, 'lock:');
    const countCalls = async (work: () => Promise<unknown>): Promise<unknown[]> => {
      await server.command('CONFIG', 'RESETSTAT');
      await work();
      return [await calls('scan'), await calls('pttl'), await calls('keys')];
    };
    const all: string[] = [];
    const [scans] = await countCalls(async () => all.push(...(await keysOf(locks, { limit: 100_000 }))));
    expect([all.length, new Set(all).size]).toEqual([10_000, 10_000]);
    expect(scans).toBeGreaterThan(5);
    expect(scans).toBeLessThan(20);
    // Each lock costs two PTTL calls: for its lease, and for its last fencing token.
    expect(await countCalls(() => keysOf(locks, { limit: 7 }))).toEqual([1, 2 * 7, 0]);
    const listing = locks.list();
    expect(await countCalls(() => listing[Symbol.asyncIterator]().next())).toMatchObject([1, expect.any(Number), 0]);
    // Each loop over the same listing starts from the beginning.
    for (const times of [1, 2]) {
      let count = 0;
      for await (const { key } of listing) count += Number(key !== '');
      expect([times, count]).toEqual([times, 1_000]);
    }
  });

  describe('has one connection', () => {
    let client: Redis;
    let store: RedisStore;

    const connectionsMade = async (): Promise<number> =>
      Number(/total_connections_received:(\d+)/u.exec(await client.info('stats'))?.[1]);
    const isScanning = async (): Promise<boolean> =>
      String(await server.command('CLIENT', 'LIST')).includes('cmd=scan');
    /** Well below the five seconds after which an idle loop closes its connection. */
    const AT_ONCE_MS = 3_000;

    beforeEach(async () => {
      await fill(6_000, 'lock:');
      await locks.inspect('1');
      ({ client, store } = await openRedisStore(server.url));
    });

    it('for all pages of a loop', async () => {
      const before = await connectionsMade();
      expect(await keysOf(locks, { limit: 100_000 })).toHaveLength(6_000);
      expect((await connectionsMade()) - before).toBe(1);
    });

    it('for all pages of the records of jobs', async () => {
      const write = (key: number): Promise<unknown> =>
        store.records.write({ key: `job ${key}`, version: 1, text: '{}', ttl: 60_000, base: 0 });
      await Promise.all(Array.from({ length: 100 }, (_, key) => write(key)));

      const before = await connectionsMade();
      const pages: (readonly string[])[] = [];
      for await (const page of store.records.scan()) pages.push(page);
      expect(pages.length).toBeGreaterThan(2);
      expect(new Set(pages.flat()).size).toBe(100);
      expect((await connectionsMade()) - before).toBe(1);
    });

    it.each<[string, (walk: AsyncIterator<LockInfo>) => unknown]>([
      ['the loop reaches its limit', untilEnd],
      ['the consumer leaves the loop', (walk) => walk.return?.()],
      ['the app closes', () => context.app.close()],
    ])('that closes when %s', async (_, end) => {
      const walk = locks.list({ limit: 2 })[Symbol.asyncIterator]();
      await walk.next();
      expect(await isScanning()).toBe(true);
      await end(walk);
      await eventually(async () => !(await isScanning()), AT_ONCE_MS);
    });

    it('that closes while the consumer is idle, and the loop can still go on', async () => {
      const walk = locks.list({ limit: 100_000 })[Symbol.asyncIterator]();
      await walk.next();
      await eventually(async () => !(await isScanning()), 20_000);

      let listed = 1;
      while ((await walk.next()).done !== true) listed += 1;
      expect(listed).toBe(6_000);
    });

    it('that keeps no process alive', async () => {
      const sockets = (): number => process.getActiveResourcesInfo().filter((type) => type === 'TCPSocketWrap').length;
      const before = sockets();
      await locks.list()[Symbol.asyncIterator]().next();
      expect(await isScanning()).toBe(true);
      await eventually(() => sockets() <= before, AT_ONCE_MS);
    });
  });

  it.each<[ListOptions, RegExp]>([
    [{ limit: 0 }, /"limit" is 0: pass an integer from 1 to 100000/u],
    [{ limit: 100_001 }, /"limit" is 100001/u],
    [{ limit: 'seven' as unknown as number }, /"limit" is "seven"/u],
    [{ prefix: 7 as unknown as string }, /"prefix" is 7/u],
    [{ prefix: 'a\u001f' }, /"prefix" is .*control characters/u],
    [{ prefix: 'é'.repeat(257) }, /at most 512 bytes/u],
    [{ pattern: '*' } as ListOptions, /Unknown option "pattern".*prefix, limit/u],
    [null as unknown as ListOptions, /"options" is null/u],
  ])('refuses the options %j at once, and says why', (options, words) => {
    expect(() => locks.list(options)).toThrow(
      expect.objectContaining({ code: 'LOCK_OPTIONS', message: expect.stringMatching(words) }),
    );
  });

  it.each<[string, RegExp, (proxy: FaultProxy, app: NestContext['app']) => unknown]>([
    ['Redis stops replying', /: Redis timed out after 1000 ms\.$/u, (proxy) => proxy.set('black-hole')],
    ['the app closes, which does not wait for it', /closed/u, (_, app) => app.close()],
  ])('throws LockBackendError in time if, between two locks, %s', async (_, reason, strike) => {
    const proxy = await startFaultProxy(server.port);
    const { app, locks } = await open('lock:', proxy.url, { commandTimeout: 1_000 });
    await fill(3_000, 'lock:');
    const walk = locks.list({ limit: 3_000 })[Symbol.asyncIterator]();
    expect((await walk.next()).done).toBe(false);
    await strike(proxy, app);
    const error = await rejection(untilEnd(walk));
    expect(error).toMatchObject({ code: 'LOCK_BACKEND', message: expect.stringMatching(reason) });
    expect(await walk.next()).toEqual({ done: true, value: undefined });
    proxy.set('forward');
    proxy.cut();
  });

  it('names the ACL permission that only list() needs', async () => {
    // ioredis warns on the console if its user may not run INFO.
    const warn = jest.spyOn(console, 'warn').mockImplementation(() => undefined);
    await grant(server, LEAST_ACL.server);
    const { locks } = await open('lock:', urlFor(server));
    const lock = await locks.acquire('a');
    expectTokenOf(await locks.inspect('a'), lock);
    const error = await rejection(keysOf(locks));
    expect(error).toMatchObject({ code: 'LOCK_BACKEND', message: expect.stringContaining('grant +scan to the user') });
    await grant(server, [...LEAST_ACL.server, '+scan']);
    await eventually(async () => (await keysOf(locks)).join() === 'a');
    warn.mockRestore();
    await lock.release();
  });

  it('returns the locks that a majority of independent servers has, even while a minority is down', async () => {
    const { nodes, connection } = await startIndependentServers(3);
    const { locks } = await open('lock:', connection);
    const lock = await locks.acquire('a');
    const onOne = nodes[0];
    await onOne?.command('SET', 'lock:minority', 'foreign', 'PX', 60_000);
    await Promise.all(nodes.slice(1).map((node) => node.command('SET', 'lock:majority', 'foreign', 'PX', 60_000)));
    await eventually(async () => (await keysOf(locks)).join() === 'a,majority');
    const [info] = await infosOf(locks, { prefix: 'a' });
    expectTokenOf(info, lock);
    onOne?.freeze();
    expect(await keysOf(locks, { prefix: 'a' })).toEqual(['a']);
    await onOne?.kill();
    expect(await keysOf(locks, { prefix: 'a' })).toEqual(['a']);
    await lock.release();
    await nodes[1]?.kill();
    // With one server left, an empty list could be wrong: the other two may have a lock.
    expect(await rejection(keysOf(locks, { prefix: 'none' }))).toMatchObject({ code: 'LOCK_BACKEND' });
  });
});

it('forceRelease() is logged once, in printable characters, without the token of the holder', async () => {
  const { locks, log } = await startContext({});
  await locks.acquire('a\u0085');
  expect([await locks.forceRelease('a\u0085'), await locks.forceRelease('a\u0085')]).toEqual([true, false]);
  const lines = log.at('log', 'warn').filter((line) => line.includes('force-released'));
  expect(lines).toEqual(['Lock "a\\u0085" was force-released: forceRelease() was called in this process.']);
});
