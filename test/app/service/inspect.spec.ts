import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { Connection, Lock, LockInfo, LockOptions, RedisLockService } from 'nestjs-redis-lock';
import { cleanUp } from '../../support/clean-up.js';
import { eventually } from '../../support/eventually.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { sendCommand } from '../../support/send-command.js';
import { uniqueKey } from '../../support/unique-key.js';

const OWNER = expect.stringMatching(/^[\w.-]+:\d+:\w+#\w+$/u);
const HALF = '\ud83d';

/** What an operator sees if another program has set the key. */
const foreign = (value: string): Partial<LockInfo> => ({
  owner: value,
  metadata: undefined,
  holders: [{ owner: value, metadata: undefined, ttl: expect.any(Number) as never }],
  fencingToken: undefined,
});

describe('for a lock with several holders, inspect() and list()', () => {
  const url = process.env.TEST_REDIS_URL ?? '';
  const keyPrefix = `${uniqueKey('app')}:`;
  let contexts: NestContext[];
  let one: RedisLockService;
  let two: RedisLockService;
  let key: string;

  const hold = async (locks: RedisLockService, options: LockOptions): Promise<void> => {
    const lock = await locks.acquire(key, { wait: 0, ...options });
    cleanUp(() => lock.release());
  };
  const put = (value: string, ...expiry: (string | number)[]): Promise<unknown> =>
    sendCommand(url, 'SET', keyPrefix + key, value, ...expiry);
  /** Returns what `inspect()` shows, and checks that `list()` shows the same. */
  const look = async (): Promise<LockInfo | null> => {
    const info = await one.inspect(key);
    const listed: LockInfo[] = [];
    for await (const each of one.list({ prefix: key })) listed.push(each);
    const withoutTimes = (each: LockInfo | null): unknown =>
      each && { ...each, ttl: 0, holders: each.holders.map((holder) => ({ ...holder, ttl: 0 })) };
    expect(listed.map(withoutTimes)).toEqual([info].map(withoutTimes));
    return info;
  };

  beforeAll(async () => {
    contexts = await Promise.all([1, 2].map(() => startContext({ lock: { keyPrefix } })));
    [one, two] = contexts.map(({ locks }) => locks) as [RedisLockService, RedisLockService];
  });
  beforeEach(() => {
    key = uniqueKey();
  });

  it('show all holders with their metadata and leases, and the number of waiting callers', async () => {
    const texts = ['POST /exports/7?a=b c', '.5.x 12/ %zz', 'ключ 🔒 ' + HALF, ''];
    for (const [index, metadata] of texts.entries())
      await hold(index % 2 === 0 ? one : two, { permits: 5, ttl: (index + 1) * 600_000, metadata });
    await hold(one, { permits: 6 });
    const stop = new AbortController();
    for (const locks of [one, two, two])
      void locks.acquire(key, { permits: 5, signal: stop.signal }).catch(() => undefined);
    await eventually(async () => (await one.inspect(key))?.waitingProcesses === 2);
    const info = await look();
    expect(info).toMatchObject({ key, owner: OWNER, permits: 5, waiting: 1, fencingToken: expect.any(Number) });
    expect(info?.holders.map(({ metadata }) => metadata).sort()).toEqual(
      // Redis stores UTF-8, which cannot contain half of a surrogate pair.
      [...texts.slice(0, 2), 'ключ 🔒 \ufffd', '', undefined].sort(),
    );
    for (const [index, metadata] of texts.slice(0, 2).entries()) {
      const { ttl = NaN } = info?.holders.find((holder) => holder.metadata === metadata) ?? {};
      expect(ttl).toBeGreaterThan(index * 600_000);
      expect(ttl).toBeLessThanOrEqual((index + 1) * 600_000);
    }
    const owners = info?.holders.map(({ owner }) => owner) ?? [];
    expect(owners).toEqual([...owners].sort());
    expect(Math.max(...(info?.holders.map(({ ttl }) => ttl) ?? []))).toBe(info?.ttl);
    stop.abort();
  });

  it('show one holder for all readers of a process', async () => {
    for (const locks of [one, one, two]) await hold(locks, { shared: true });
    expect(await look()).toMatchObject({ permits: Infinity, holders: [{ owner: OWNER }, { owner: OWNER }] });
  });

  it('leave out holders whose leases have expired', async () => {
    await hold(one, { permits: 3 });
    const value = String(await sendCommand(url, 'GET', keyPrefix + key));
    const dead = `.2.dead:1:abc#1 ${Number(value.split(' ')[1]) - 60_000}`;
    await put(`${dead} ${value}`, 'KEEPTTL');
    expect(await look()).toMatchObject({ permits: 3, holders: [{ owner: OWNER }] });
  });

  it.each<[value: string, permits: number]>([
    ['.5.%zz', 5],
    ['.5.', 5],
    ['.0.', Infinity],
    ['.5.x 12 .5.', 5],
    ['.5.x 12 y 13', 5],
    ['.5.x  12', 5],
    [`.5.x ${'9'.repeat(20)}`, 5],
    ['.5', 1],
    ['.x.y', 1],
    ['', 1],
    ['.5.\n\u0000\u202e', 5],
  ])('show the text of another program unchanged: %j', async (value, permits) => {
    for (const expiry of [[], ['PX', 60_000]]) {
      await put(value, ...expiry);
      expect(await look()).toMatchObject({ ...foreign(value), permits, ttl: expect.any(Number) });
    }
    await sendCommand(url, 'DEL', keyPrefix + key);
  });

  it.each([
    ['digits', `.${'5'.repeat(1_000_000)}`],
    ['texts that look like holders', '.5.x 9 '.repeat(140_000).trim()],
    ['metadata', `a:1:b#1 ${'x'.repeat(1_000_000)}`],
  ])('can read 1 MB of %s', async (_, value) => {
    await put(value, 'PX', 60_000);
    const info = await one.inspect(key);
    expect(info?.holders.length).toBeGreaterThan(0);
    expect([info?.permits, info?.ttl]).not.toContain(NaN);
    await sendCommand(url, 'DEL', keyPrefix + key);
  });
});

const HOUR = 3_600_000;
const STEP = 20_000;

/** Lets each key expire earlier by this many milliseconds. */
const AGE = `
  for _, key in ipairs(redis.call('KEYS', '*')) do
    local left = redis.call('PTTL', key)
    if left > 0 then redis.call('PEXPIRE', key, left - ARGV[1]) end
  end`;

/** A way to keep a lock held for more than a minute. */
interface Scene {
  readonly options?: LockOptions;
  readonly keys?: readonly string[];
  /** Default: renews the lock for two minutes. */
  readonly hold?: (lock: Lock) => Promise<unknown>;
}

describe.each([1, 3])(
  'for as long as a lock on %d servers is held, inspect() reports when it was acquired',
  (count) => {
    let servers: readonly RedisServer[];
    let context: NestContext;
    let locks: RedisLockService;

    const onAll = (...command: Parameters<RedisServer['command']>): Promise<unknown> =>
      Promise.all(servers.map((server) => server.command(...command)));
    const pass = (ms: number): Promise<unknown> => onAll('EVAL', AGE, 0, ms);
    const renew = async (lock: Lock): Promise<void> => {
      for (let passed = 0; passed < 120_000; passed += STEP) {
        await pass(STEP);
        await lock.extend();
      }
    };
    const scenes: Readonly<Record<string, Scene>> = {
      renewed: {},
      'acquired for hours, without renewals': { options: { ttl: 2 * HOUR, renew: false }, hold: () => pass(HOUR) },
      'extended by hours': { hold: (lock) => lock.extend(2 * HOUR).then(() => pass(HOUR)) },
      'kept by minHold': { options: { minHold: 2 * HOUR }, hold: (lock) => lock.release().then(() => pass(HOUR)) },
      'renewed while the memory is full': {
        hold: async (lock) => {
          await onAll('CONFIG', 'SET', 'maxmemory', 1);
          await renew(lock);
          await onAll('CONFIG', 'SET', 'maxmemory', 0);
        },
      },
    };
    const onOneServer: typeof scenes = {
      'one of several keys': { keys: ['other'] },
      'held by readers': { options: { shared: true } },
      'held with permits, for hours': { options: { permits: 2, ttl: 2 * HOUR }, hold: () => pass(HOUR) },
      'handed off': { hold: (lock) => lock.handOff(2 * HOUR).then(() => pass(HOUR)) },
    };

    beforeAll(async () => {
      servers = await Promise.all(Array.from({ length: count }, () => startRedis()));
      const [connection = '', ...others] = servers.map(({ url }) => url);
      context = await startContext({
        lock: { connection: others.length === 0 ? connection : [connection, ...others] },
      });
      locks = context.locks;
    });

    it.each(Object.entries(count === 1 ? { ...scenes, ...onOneServer } : scenes))(
      'if it is %s',
      async (key, { options, keys = [], hold = renew }) => {
        const start = Date.now();
        const lock = await locks.acquire([key, ...keys], options);
        const before = await locks.inspect(key);
        await hold(lock);
        const { owner, since = NaN, fencingToken = NaN } = (await locks.inspect(key)) ?? {};
        expect(owner).toBe(before?.owner);
        expect(fencingToken).toBeGreaterThanOrEqual(lock.fencingToken);
        // `since` comes from a fencing token. Allow for clock skew between Redis and this process, and within a quorum.
        expect(since).toBeGreaterThan(start - 100);
        // In a quorum, a slow server may store the lock after acquire() has returned, which makes `since` later.
        expect(since).toBeLessThan(Date.now() + 100);
        await lock.release();
      },
    );

    it('and Redis deletes that time a minute after the release', async () => {
      const ways = { released: (lock: Lock) => lock.release(), forced: () => locks.forceRelease('forced') };
      for (const [key, end] of Object.entries(ways)) {
        await end(await locks.acquire(key, { ttl: 2 * HOUR }));
        await pass(60_000);
        for (const server of servers) expect(await server.command('KEYS', `*${key}*`)).toEqual([]);
      }
    });
  },
);

const start = async (): Promise<string> => (await startRedis()).url;

it.each<[string, () => Promise<Connection | Connection[]>]>([
  ['one server', start],
  ['a quorum', () => Promise.all([start(), start(), start()])],
  ['the memory', async () => 'memory:'],
])('on %s, inspect() and list() show whether a key is held, or only kept by minHold', async (_, connect) => {
  const { locks } = await startContext({ lock: { connection: await connect() } });
  const isReleased = async (key: string): Promise<unknown> => (await locks.inspect(key))?.isReleased;
  for (const ttl of [10_000, 60_000, 300_000]) {
    const key = `job:${ttl}`;
    const lock = await locks.acquire(key, { ttl, minHold: 200_000 });
    expect(await isReleased(key)).toBe(false);
    await lock.extend(90_000);
    expect(await isReleased(key)).toBe(false);
    await lock.release();
    expect(await isReleased(key)).toBe(true);
    for await (const info of locks.list({ prefix: key })) expect(info).toMatchObject({ key, isReleased: true });
    await locks.forceRelease(key);
    const next = await locks.acquire(key);
    expect(await isReleased(key)).toBe(false);
    await next.release();
  }
});
