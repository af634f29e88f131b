import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { LockInfo, LockOptions, RedisLockService } from 'nestjs-redis-lock';
import { cleanUp } from '../../support/clean-up.js';
import { eventually } from '../../support/eventually.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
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
